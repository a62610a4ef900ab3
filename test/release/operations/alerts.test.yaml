rule_files: [../../../docs/operations/deployment/alerts.yaml]
tests:
  # Both jobs are healthy for five minutes. Then everything fails in "app", while "single" has no peer to deliver to.
  - interval: 1m
    input_series:
      - { series: 'gwyh_members{job="app",instance="a"}', values: '1+0x20' }
      - { series: 'gwyh_members{job="app",instance="b"}', values: '1+0x5 0+0x14' }
      - { series: 'gwyh_missed_total{job="app"}', values: '3+0x5 4+1x14' }
      - { series: 'gwyh_emits_failed_total{job="app",instance="b"}', values: '0+0x5 1+1x14' }
      - { series: 'gwyh_broadcasts_undelivered_total{job="app",instance="a"}', values: '0+0x5 1+1x14' }
      - { series: 'gwyh_events_handled_total{job="app"}', values: '0+100x20' }
      - { series: 'gwyh_handler_errors_total{job="app"}', values: '0+0x5 5+5x14' }
      - { series: 'gwyh_key_file_invalid{job="app"}', values: '0+0x5 1+0x14' }
      - { series: 'gwyh_members{job="single"}', values: '0+0x20' }
      - { series: 'gwyh_broadcasts_undelivered_total{job="single"}', values: '0+1x20' }
      # "users" begins to fail, "orders" stays below 5 %, and one pattern loses its last member.
      - { series: 'gwyh_pattern_messages_total{to_service="users"}', values: '0+100x20' }
      - { series: 'gwyh_pattern_errors_total{to_service="users"}', values: '0+0x5 10+10x14' }
      - { series: 'gwyh_pattern_messages_total{to_service="orders"}', values: '0+100x20' }
      - { series: 'gwyh_pattern_errors_total{to_service="orders",kind="request",direction="sent"}', values: '0+2x20' }
      - { series: 'gwyh_pattern_errors_total{kind="request",direction="sent",pattern="a"}', values: '0+0x5 1+1x14' }
      # Two callers avoid one member for good, and another member for a moment.
      - { series: 'gwyh_member_avoided{instance="a",member="1",reason="slow"}', values: '_x6 1+0x14' }
      - { series: 'gwyh_member_avoided{instance="b",member="1",reason="failing"}', values: '_x6 1+0x14' }
      - { series: 'gwyh_member_avoided{instance="a",member="2",reason="slow"}', values: '_x18 1+0x2' }
    promql_expr_test:
      - { expr: ALERTS, eval_time: 5m, exp_samples: [] }
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="GwyhClusterSplit"}', value: 1 }
          - { labels: '{alertname="GwyhEventsMissed"}', value: 1 }
          - { labels: '{alertname="GwyhEventsNotSent"}', value: 2 }
          - { labels: '{alertname="GwyhHandlersFailing"}', value: 1 }
          - { labels: '{alertname="GwyhKeyFileInvalid"}', value: 1 }
          - { labels: '{alertname="GwyhServiceFailing"}', value: 1 }
          - { labels: '{alertname="GwyhRequestsUnserved"}', value: 1 }
          - { labels: '{alertname="GwyhMemberAvoided"}', value: 1 }
  # "a" is behind at every other scrape. "b" is behind only while it starts, and "c" only has late timers.
  - interval: 1m
    input_series:
      - { series: 'gwyh_cpu_pressure{instance="a"}', values: '3 2 3 2 4 2 3 2 3 2 3' }
      - { series: 'gwyh_cpu_pressure{instance="b"}', values: '4 3 0+0x8' }
      - { series: 'gwyh_cpu_pressure{instance="c"}', values: '2+0x10' }
    promql_expr_test:
      - expr: count by (alertname, instance) (max_over_time(ALERTS{alertstate="firing"}[10m]))
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="GwyhShortOfCpu",instance="a"}', value: 1 }
  # The listener of "a" is gone for good. That of "b" restarts within two minutes.
  - interval: 1m
    input_series:
      - { series: 'gwyh_events_unhandled_total{instance="a"}', values: '0+1x20' }
      - { series: 'gwyh_events_unhandled_total{instance="b"}', values: '0 50 100+0x18' }
    promql_expr_test:
      - expr: count by (alertname, instance) (max_over_time(ALERTS{alertstate="firing"}[20m]))
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="GwyhEventsUnhandled",instance="a"}', value: 1 }
  # Instance "a" tells the pattern, and is not reported a second time without it.
  - interval: 1m
    input_series:
      - { series: 'gwyh_events_unhandled_total{instance="a"}', values: '0+1x20' }
      - { series: 'gwyh_pattern_unhandled_total{instance="a",pattern="typo"}', values: '0+1x20' }
      - { series: 'gwyh_pattern_unhandled_total{instance="a",pattern="fine"}', values: '0+0x20' }
    alert_rule_test:
      - alertname: GwyhEventsUnhandled
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, pattern: typo }
            exp_annotations: { summary: 'a emits typo, which no instance handles.' }
  # "burst" loses events once, "steady" keeps losing, and "old" lost some long before a gap in the scrapes.
  - interval: 1m
    input_series:
      - { series: 'gwyh_delivery_failures_total{pattern="burst"}', values: '_x35 400+0x30' }
      - { series: 'gwyh_delivery_failures_total{pattern="steady"}', values: '1+1x65' }
      - { series: 'gwyh_delivery_failures_total{pattern="old"}', values: '7+0x15 _x20 7+0x30' }
    promql_expr_test:
      - expr: count by (pattern) (ALERTS{alertname="GwyhEventsGivenUp",alertstate="firing"})
        eval_time: 40m
        exp_samples:
          - { labels: '{pattern="burst"}', value: 1 }
          - { labels: '{pattern="steady"}', value: 1 }
      - expr: count by (pattern) (ALERTS)
        eval_time: 60m
        exp_samples: [{ labels: '{pattern="steady"}', value: 1 }]
  # One backlog keeps ageing behind stuck handlers. The other drains, and its long job ends.
  - interval: 1m
    input_series:
      - { series: 'gwyh_delivery_oldest_seconds{pattern="stuck"}', values: '0+60x20' }
      - { series: 'gwyh_pattern_stuck{pattern="stuck"}', values: '0 5+0x19' }
      - { series: 'gwyh_delivery_oldest_seconds{pattern="burst"}', values: '0+60x4 0+0x15' }
      - { series: 'gwyh_pattern_stuck{pattern="burst"}', values: '0 1+0x3 0+0x15' }
    promql_expr_test:
      - expr: count by (alertname, pattern) (max_over_time(ALERTS{alertstate="firing"}[20m]))
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="GwyhBacklogAgeing",pattern="stuck"}', value: 1 }
          - { labels: '{alertname="GwyhHandlerStuck",pattern="stuck"}', value: 1 }
  # Instances give up events, restart with the same labels, and give up more at minute 40. "quiet" was only not scraped.
  - interval: 1m
    input_series:
      - { series: 'gwyh_delivery_failures_total{instance="more",pattern="more"}', values: '3x19 stale _x19 40x30' }
      - { series: 'gwyh_delivery_failures_total{instance="fewer",pattern="fewer"}', values: '40x19 stale _x19 3x30' }
      - { series: 'gwyh_delivery_failures_total{instance="as-many",pattern="as-many"}', values: '3x19 stale _x19 3x30' }
      - { series: 'gwyh_start_time_seconds{instance="as-many"}', values: '0x19 1200x50' }
      - { series: 'gwyh_ready{instance="as-many"}', values: '1x70' }
      - { series: 'gwyh_delivery_failures_total{instance="at-once",pattern="at-once"}', values: '3x70' }
      - { series: 'gwyh_start_time_seconds{instance="at-once"}', values: '0x39 2400x30' }
      - { series: 'gwyh_ready{instance="at-once"}', values: '1x70' }
      - { series: 'gwyh_delivery_failures_total{instance="quiet",pattern="quiet"}', values: '3x19 stale _x19 3x30' }
      - { series: 'gwyh_start_time_seconds{instance="quiet"}', values: '0x19 stale _x19 0x30' }
      - { series: 'gwyh_ready{instance="quiet"}', values: '1x19 stale _x19 1x30' }
    promql_expr_test:
      - { expr: ALERTS, eval_time: 39m, exp_samples: [] }
      - expr: count by (pattern) (ALERTS{alertname="GwyhEventsGivenUp",alertstate="firing"})
        eval_time: 41m
        exp_samples:
          - { labels: '{pattern="more"}', value: 1 }
          - { labels: '{pattern="fewer"}', value: 1 }
          - { labels: '{pattern="as-many"}', value: 1 }
          - { labels: '{pattern="at-once"}', value: 1 }
      - { expr: ALERTS, eval_time: 55m, exp_samples: [] }
  # The other losses, before the first scrape of a new or restarted instance, and in a gap of the scrapes.
  - interval: 1m
    input_series:
      - { series: 'gwyh_missed_total{instance="new"}', values: '_x40 1x30' }
      - { series: 'gwyh_start_time_seconds{instance="new"}', values: '_x40 2390x30' }
      - { series: 'gwyh_emits_failed_total{instance="restarted"}', values: '3x70' }
      - { series: 'gwyh_start_time_seconds{instance="restarted"}', values: '0x39 2390x30' }
      - { series: 'gwyh_emits_failed_total{instance="late"}', values: '3x19 stale _x19 3x30' }
      - { series: 'gwyh_start_time_seconds{instance="late"}', values: '0x19 stale _x19 1200x30' }
      - { series: 'gwyh_broadcasts_undelivered_total{instance="gap"}', values: '3x19 stale _x19 9x30' }
      - { series: 'gwyh_members{instance="gap"}', values: '1x70' }
      - { series: 'gwyh_broadcasts_undelivered_total{instance="alone"}', values: '_x40 1x30' }
      - { series: 'gwyh_start_time_seconds{instance="alone"}', values: '_x40 2390x30' }
      - { series: 'gwyh_members{instance="alone"}', values: '_x40 0x30' }
      - { series: 'gwyh_missed_total{instance="clean"}', values: '3x39 0x30' }
      - { series: 'gwyh_start_time_seconds{instance="clean"}', values: '0x39 2390x30' }
    promql_expr_test:
      - { expr: ALERTS, eval_time: 39m, exp_samples: [] }
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 41m
        exp_samples:
          - { labels: '{alertname="GwyhEventsMissed",instance="new"}', value: 1 }
          - { labels: '{alertname="GwyhEventsNotSent",instance="restarted"}', value: 1 }
          - { labels: '{alertname="GwyhEventsNotSent",instance="late"}', value: 1 }
          - { labels: '{alertname="GwyhEventsNotSent",instance="gap"}', value: 1 }
      - { expr: 'ALERTS{alertname=~"GwyhEvents.*"}', eval_time: 55m, exp_samples: [] }
  # Findings of `verify`, also before the first scrape of their series.
  - interval: 1m
    input_series:
      - { series: 'gwyh_cache_findings_total{job="right"}', values: '0x50' }
      - { series: 'gwyh_cache_findings_total{job="wrong"}', values: '0x19 1x30' }
      - { series: 'gwyh_cache_findings_total{job="new"}', values: '_x20 1x30' }
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 22m
        exp_samples:
          - { labels: '{alertname="GwyhCacheWrong",job="wrong"}', value: 1 }
          - { labels: '{alertname="GwyhCacheWrong",job="new"}', value: 1 }
      - { expr: ALERTS, eval_time: 45m, exp_samples: [] }
  # Caches: repeated flushes beside rare ones and restarts, and a partition beside a crash that is soon replaced.
  - interval: 1m
    input_series:
      - { series: 'gwyh_cache_flushes_by_reason_total{job="often",reason="freeze"}', values: '0x19 1 1 2 2 3x30' }
      - { series: 'gwyh_cache_flushes_by_reason_total{job="twice",reason="freeze"}', values: '0x19 1 1 2x32' }
      - { series: 'gwyh_cache_flushes_by_reason_total{job="catch-up",reason="missed"}', values: '0x19 3 5x33' }
      - { series: 'gwyh_cache_flushes_by_reason_total{job="gaps",reason="gap"}', values: '0x19 1 1 2 2 3x30' }
      - { series: 'gwyh_cache_flushes_by_reason_total{job="restarts",reason="join"}', values: '0x19 1 0 1 0 1x30' }
      - { series: 'gwyh_cache_partitioned{job="cut"}', values: '0x19 1x10 0x25' }
      - { series: 'gwyh_cache_partitioned{job="replaced"}', values: '0x23 1x3 0x25' }
    promql_expr_test:
      - { expr: ALERTS, eval_time: 19m, exp_samples: [] }
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 26m
        exp_samples:
          - { labels: '{alertname="GwyhCacheFlushing",job="often"}', value: 1 }
          - { labels: '{alertname="GwyhCacheFlushing",job="gaps"}', value: 1 }
          - { labels: '{alertname="GwyhCachePartitioned",job="cut"}', value: 1 }
      - { expr: ALERTS, eval_time: 45m, exp_samples: [] }
  # One of two instances goes missing. That pages only if Prometheus still reaches it.
  - interval: 1m
    input_series:
      - { series: 'gwyh_members{job="crash",instance="a"}', values: '1x4 0x15' }
      - { series: 'gwyh_members{job="crash",instance="b"}', values: '1x4 stale' }
      - { series: 'gwyh_cache_partitioned{job="crash",instance="a"}', values: '0x4 1x15' }
      - { series: 'gwyh_members{job="split",instance="a"}', values: '1x4 0x15' }
      - { series: 'gwyh_members{job="split",instance="b"}', values: '1x4 0x15' }
      - { series: 'gwyh_cache_partitioned{job="split",instance="a"}', values: '0x4 1x15' }
    promql_expr_test:
      - expr: count by (alertname, job, severity) (max_over_time(ALERTS{alertstate="firing"}[20m]))
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="GwyhCachePartitioned",job="crash",severity="warning"}', value: 1 }
          - { labels: '{alertname="GwyhCachePartitioned",job="split",severity="warning"}', value: 1 }
          - { labels: '{alertname="GwyhClusterSplit",job="split",severity="critical"}', value: 1 }
