groups:
  - name: gwyh
    rules:
      # increase() needs two samples, so it misses what an instance counts before its first scrape, or across a gap in the
      # scrapes. The alerts for losses therefore also compare with the last earlier sample, and use this rule: it selects the
      # instances that started in the last 10 minutes, or were first scraped then after a restart.
      - record: gwyh:just_started
        expr: |
          gwyh_start_time_seconds > time() - 600
          or gwyh_start_time_seconds > last_over_time(gwyh_start_time_seconds[1h] offset 10m)
      - alert: GwyhClusterSplit
        expr: min by (job, gwyh_cluster) (gwyh_members) + 1 < count by (job, gwyh_cluster) (gwyh_members)
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: 'Some instances of {{ $labels.job }} do not see each other.'
      - alert: GwyhEventsMissed
        expr: |
          increase(gwyh_missed_total[10m]) > 0
          or gwyh_missed_total > last_over_time(gwyh_missed_total[1h] offset 10m)
          or (gwyh_missed_total > 0 and on (job, instance, gwyh_cluster) gwyh:just_started)
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} missed events.'
      - alert: GwyhEventsNotSent
        expr: |
          increase(gwyh_emits_failed_total[10m]) > 0
          or gwyh_emits_failed_total > last_over_time(gwyh_emits_failed_total[1h] offset 10m)
          or (gwyh_emits_failed_total > 0 and on (job, instance, gwyh_cluster) gwyh:just_started)
          or (
            increase(gwyh_broadcasts_undelivered_total[10m]) > 0
            or gwyh_broadcasts_undelivered_total > last_over_time(gwyh_broadcasts_undelivered_total[1h] offset 10m)
            or (gwyh_broadcasts_undelivered_total > 0 and on (job, instance, gwyh_cluster) gwyh:just_started)
          ) and max_over_time(gwyh_members[10m]) > 0
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} could not send events.'
      - alert: GwyhEventsUnhandled
        # Uses the instance's total if no series names the pattern.
        expr: |
          increase(gwyh_pattern_unhandled_total[10m]) > 0
          or on (job, instance, gwyh_cluster) increase(gwyh_events_unhandled_total[10m]) > 0
        # Longer than the range, so that one restart of a listener does not fire it.
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} emits {{ or $labels.pattern "events" }}, which no instance handles.'
      - alert: GwyhEventsGivenUp
        # A series begins with its first loss. It counts in full if its value is new, or its instance did not have it before.
        expr: |
          sum by (gwyh_cluster, gwyh_service, pattern, queue, to_service, reason) (
            (gwyh_delivery_failures_total unless gwyh_delivery_failures_total == last_over_time(gwyh_delivery_failures_total[1h] offset 10m))
            or (
              (gwyh_delivery_failures_total unless gwyh_delivery_failures_total offset 10m)
              and on (job, instance, gwyh_cluster) gwyh_ready offset 10m
            )
            or (gwyh_delivery_failures_total and on (job, instance, gwyh_cluster) gwyh:just_started)
            or increase(gwyh_delivery_failures_total[10m])
          ) > 0
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.gwyh_service }} gave up {{ $labels.pattern }} for {{ or $labels.queue $labels.to_service }}: {{ $labels.reason }}.'
      - alert: GwyhBacklogAgeing
        expr: max by (gwyh_cluster, pattern, queue, to_service) (gwyh_delivery_oldest_seconds) > 60
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.pattern }} waits over a minute for {{ or $labels.queue $labels.to_service }}.'
      - alert: GwyhHandlerStuck
        expr: sum by (gwyh_cluster, gwyh_service, pattern, queue) (gwyh_pattern_stuck) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Handlers of {{ $labels.pattern }} in {{ $labels.gwyh_service }} do not finish.'
      - alert: GwyhHandlersFailing
        expr: rate(gwyh_handler_errors_total[5m]) > 0.01 * rate(gwyh_events_handled_total[5m])
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Over 1 % of events fail in handlers on {{ $labels.instance }}.'
      - alert: GwyhKeyFileInvalid
        expr: gwyh_key_file_invalid > 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} cannot reload its key file.'
      - alert: GwyhShortOfCpu
        # A start on a busy machine also raises the level, but not for minutes. Near its limit, an instance catches up now and then.
        expr: max_over_time(gwyh_cpu_pressure[2m]) >= 3
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} reads its messages seconds late, because it is short of CPU.'
      - alert: GwyhServiceFailing
        # As its callers count them, so that timeouts and lost members are included.
        expr: |
          sum by (gwyh_cluster, to_service) (rate(gwyh_pattern_errors_total{to_service!=""}[5m]))
          > 0.05 * sum by (gwyh_cluster, to_service) (rate(gwyh_pattern_messages_total{to_service!=""}[5m]))
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: 'Over 5 % of the requests to {{ $labels.to_service }} fail.'
      - alert: GwyhRequestsUnserved
        expr: |
          sum by (gwyh_cluster, pattern)
            (rate(gwyh_pattern_errors_total{kind="request", direction="sent", to_service=""}[2m])) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: 'Requests for {{ $labels.pattern }} find no member.'
      - alert: GwyhMemberAvoided
        expr: count by (gwyh_cluster, member, member_service, member_host) (gwyh_member_avoided) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Callers avoid {{ $labels.member_service }} on {{ $labels.member_host }}.'
      - alert: GwyhCacheWrong
        # Needs the cache's option `verify`. A new series may begin above zero.
        expr: |
          increase(gwyh_cache_findings_total[15m]) > 0
          or (gwyh_cache_findings_total > 0 unless last_over_time(gwyh_cache_findings_total[1h] offset 15m))
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} has found wrong cache entries. Its log names a key.'
      - alert: GwyhCacheFlushing
        # A freeze flushes once. Another incident can flush several times, so its minutes count. An instance joins only once.
        expr: |
          increase(gwyh_cache_flushes_by_reason_total{reason="freeze"}[15m]) >= 3
          or count_over_time(
            (gwyh_cache_flushes_by_reason_total{reason!="join"} > gwyh_cache_flushes_by_reason_total offset 1m)[15m:1m]
          ) >= 3
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} keeps flushing its {{ $labels.cache }}: {{ $labels.reason }}.'
      - alert: GwyhCachePartitioned
        # A crash can cause this too, so it does not page. GwyhClusterSplit does if the missing instances still run.
        expr: max by (job, gwyh_cluster) (gwyh_cache_partitioned) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'Instances have crashed or are cut off, so the caches of {{ $labels.job }} may serve old values.'
