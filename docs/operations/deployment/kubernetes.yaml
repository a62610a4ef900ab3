# A gateway and two services. The first three objects exist once, and cover every pod with the label gwyh-cluster: shop.
# For another service, copy only a Deployment, and change its name, app label, image and GWYH_SERVICE.
# The cluster is named after the namespace, so that a copy in another namespace never joins it.
# Create the key first:
#   kubectl create secret generic shop-gossip --from-literal=keys="hex:$(openssl rand -hex 32)"
apiVersion: v1
kind: ConfigMap
metadata:
  name: shop-gossip
data:
  # Without GWYH_BIND, the application binds port 6969, and a script in the same pod binds a free port.
  # If pods have both IPv4 and IPv6 addresses but Services use IPv6, add GWYH_BIND: '[::]:6969'.
  GWYH_PEERS: shop-gossip:6969
  GWYH_KEYS_FILE: /etc/gwyh/keys
---
apiVersion: v1
kind: Service
metadata:
  name: shop-gossip
spec:
  # Resolves to every pod of every service, including those that are still starting.
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { gwyh-cluster: shop }
  ports:
    - { name: gossip, protocol: UDP, port: 6969 }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: shop-gossip
spec:
  podSelector:
    matchLabels: { gwyh-cluster: shop }
  policyTypes: [Ingress]
  ingress:
    # Any UDP port, because scripts and the command line bind a free one when they run in a pod.
    - from:
        - podSelector:
            matchLabels: { gwyh-cluster: shop }
      ports:
        - { protocol: UDP }
    # The policy blocks whatever is not listed, so add your other ports, such as that of a TCP transport still in use.
    - ports:
        - { protocol: TCP, port: http }
---
# HTTP for the gateway. The other services need no Service of their own.
apiVersion: v1
kind: Service
metadata:
  name: gateway
spec:
  selector: { app: gateway }
  ports:
    - { name: http, port: 80, targetPort: http }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: gateway
spec:
  replicas: 2
  minReadySeconds: 5
  strategy:
    rollingUpdate: { maxSurge: 1, maxUnavailable: 0 }
  selector:
    matchLabels: { app: gateway }
  template:
    metadata:
      labels: { app: gateway, gwyh-cluster: shop }
    spec:
      terminationGracePeriodSeconds: 75 # Includes the preStop pause.
      securityContext: { runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000 }
      containers:
        - name: app
          image: example.com/gateway:1.0.0 # Your image.
          ports:
            - { name: http, containerPort: 3000 }
            - { name: gossip, containerPort: 6969, protocol: UDP }
          envFrom:
            - configMapRef: { name: shop-gossip }
          env:
            - name: GWYH_SERVICE
              value: gateway
            - name: GWYH_CLUSTER
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: GWYH_ZONE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
          volumeMounts:
            # Do not use subPath: such a mount is never updated.
            - { name: keys, mountPath: /etc/gwyh, readOnly: true }
          lifecycle:
            # Keeps serving until the proxies have dropped this pod. Use the same pause in all Deployments.
            preStop:
              sleep: { seconds: 5 }
          startupProbe:
            httpGet: { path: /health, port: http }
            periodSeconds: 2
            failureThreshold: 30
          readinessProbe:
            httpGet: { path: /health/ready, port: http }
            periodSeconds: 5
          livenessProbe:
            httpGet: { path: /health, port: http }
            timeoutSeconds: 5
            failureThreshold: 6
      volumes:
        - name: keys
          secret: { secretName: shop-gossip, defaultMode: 0440 }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: orders
spec:
  replicas: 2
  minReadySeconds: 5
  strategy:
    rollingUpdate: { maxSurge: 1, maxUnavailable: 0 }
  selector:
    matchLabels: { app: orders }
  template:
    metadata:
      labels: { app: orders, gwyh-cluster: shop }
    spec:
      terminationGracePeriodSeconds: 75 # Includes the preStop pause.
      securityContext: { runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000 }
      containers:
        - name: app
          image: example.com/orders:1.0.0 # Your image.
          ports:
            - { name: http, containerPort: 3000 }
            - { name: gossip, containerPort: 6969, protocol: UDP }
          envFrom:
            - configMapRef: { name: shop-gossip }
          env:
            - name: GWYH_SERVICE
              value: orders
            - name: GWYH_CLUSTER
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: GWYH_ZONE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
          volumeMounts:
            # Do not use subPath: such a mount is never updated.
            - { name: keys, mountPath: /etc/gwyh, readOnly: true }
          lifecycle:
            # Keeps serving until the proxies have dropped this pod. Use the same pause in all Deployments.
            preStop:
              sleep: { seconds: 5 }
          startupProbe:
            httpGet: { path: /health, port: http }
            periodSeconds: 2
            failureThreshold: 30
          readinessProbe:
            httpGet: { path: /health/ready, port: http }
            periodSeconds: 5
          livenessProbe:
            httpGet: { path: /health, port: http }
            timeoutSeconds: 5
            failureThreshold: 6
      volumes:
        - name: keys
          secret: { secretName: shop-gossip, defaultMode: 0440 }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: billing
spec:
  replicas: 2
  minReadySeconds: 5
  strategy:
    rollingUpdate: { maxSurge: 1, maxUnavailable: 0 }
  selector:
    matchLabels: { app: billing }
  template:
    metadata:
      labels: { app: billing, gwyh-cluster: shop }
    spec:
      terminationGracePeriodSeconds: 75 # Includes the preStop pause.
      securityContext: { runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000 }
      containers:
        - name: app
          image: example.com/billing:1.0.0 # Your image.
          ports:
            - { name: http, containerPort: 3000 }
            - { name: gossip, containerPort: 6969, protocol: UDP }
          envFrom:
            - configMapRef: { name: shop-gossip }
          env:
            - name: GWYH_SERVICE
              value: billing
            - name: GWYH_CLUSTER
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: GWYH_ZONE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
          volumeMounts:
            # Do not use subPath: such a mount is never updated.
            - { name: keys, mountPath: /etc/gwyh, readOnly: true }
          lifecycle:
            # Keeps serving until the proxies have dropped this pod. Use the same pause in all Deployments.
            preStop:
              sleep: { seconds: 5 }
          startupProbe:
            httpGet: { path: /health, port: http }
            periodSeconds: 2
            failureThreshold: 30
          readinessProbe:
            httpGet: { path: /health/ready, port: http }
            periodSeconds: 5
          livenessProbe:
            httpGet: { path: /health, port: http }
            timeoutSeconds: 5
            failureThreshold: 6
      volumes:
        - name: keys
          secret: { secretName: shop-gossip, defaultMode: 0440 }
