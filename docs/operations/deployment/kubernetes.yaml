# Create the key first:
#   kubectl create secret generic app-gossip --from-literal=keys="hex:$(openssl rand -hex 32)"
apiVersion: v1
kind: Service
metadata:
  name: app-gossip
spec:
  # Resolves to every pod, including those that are still starting.
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: app }
  ports:
    - { name: gossip, protocol: UDP, port: 6969 }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: app
spec:
  replicas: 3
  minReadySeconds: 5
  strategy:
    rollingUpdate: { maxSurge: 1, maxUnavailable: 0 }
  selector:
    matchLabels: { app: app }
  template:
    metadata:
      labels: { app: app }
    spec:
      terminationGracePeriodSeconds: 60
      securityContext: { runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000 }
      containers:
        - name: app
          image: example.com/app:1.0.0 # Your image.
          ports:
            - { name: http, containerPort: 3000 }
            - { name: gossip, containerPort: 6969, protocol: UDP }
          env:
            - name: GWYH_CLUSTER
              value: shop # The same for all services that talk to each other.
            - name: GWYH_SERVICE
              value: app
            - name: GWYH_PEERS
              value: app-gossip:6969
            - name: GWYH_BIND
              value: 0.0.0.0:6969 # '[::]:6969' in an IPv6 cluster.
            - name: GWYH_KEYS_FILE
              value: /etc/gwyh/keys
            - name: GWYH_ZONE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
          volumeMounts:
            # Do not use subPath: such a mount is never updated.
            - { name: keys, mountPath: /etc/gwyh, readOnly: true }
          startupProbe:
            httpGet: { path: /health, port: http }
            periodSeconds: 2
            failureThreshold: 30
          readinessProbe:
            httpGet: { path: /health, port: http }
            periodSeconds: 5
          livenessProbe:
            httpGet: { path: /health, port: http }
            timeoutSeconds: 5
            failureThreshold: 6
      volumes:
        - name: keys
          secret: { secretName: app-gossip, defaultMode: 0440 }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: app
spec:
  podSelector:
    matchLabels: { app: app }
  policyTypes: [Ingress]
  ingress:
    # Any UDP port, because the command line binds a free one when it runs in a pod.
    - from:
        - podSelector:
            matchLabels: { app: app }
      ports:
        - { protocol: UDP }
    # The policy blocks whatever is not listed, so add your other ports.
    - ports:
        - { protocol: TCP, port: http }
