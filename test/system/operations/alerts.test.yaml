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
