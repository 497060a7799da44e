groups:
  - name: swarmproof
    rules:
      - record: swarmproof:requests:rate1m
        expr: sum by (operation) (rate(swarmproof_requests_total{outcome!="cancelled"}[1m]))
      - record: swarmproof:failures:ratio1m
        expr: >-
          sum by (operation) (rate(swarmproof_requests_total{outcome="failed"}[1m]))
          / (sum by (operation) (rate(swarmproof_requests_total{outcome!="cancelled"}[1m])) > 0)
      - record: swarmproof:response_time_seconds:p99_1m
        expr: histogram_quantile(0.99, sum by (operation, le) (rate(swarmproof_response_time_seconds_bucket[1m])))

      - alert: SwarmproofViolation
        expr: sum by (kind, operation) (swarmproof_violations_total{kind!="late reply"}) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.operation }}: {{ $labels.kind }}"
          description: "A reply was not what its request asked for; `swarmproof check` tells which."
      - alert: SwarmproofInvalid
        expr: swarmproof_result{result="invalid"} == 1
        labels: {severity: critical}
        annotations:
          summary: "The verdict on the run is invalid"
      - alert: SwarmproofNotPassed
        expr: swarmproof_result{result!~"pending|passed"} == 1
        labels: {severity: critical}
        annotations:
          summary: "The run did not pass: {{ $labels.result }}"
      - alert: SwarmproofNoLeader
        expr: sum by (cluster) (swarmproof_cluster_leader) == 0
        for: 10s
        labels: {severity: warning}
        annotations:
          summary: "Nobody leads {{ $labels.cluster }}"
      - alert: SwarmproofWorkerLost
        expr: swarmproof_workers_lost_total > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} workers are lost; the verdict can be unknown at best"
      - alert: SwarmproofArrivalsDropped
        expr: swarmproof_arrivals_total{outcome="dropped"} > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} arrivals were dropped: the load is not what was asked for"
      - alert: SwarmproofGeneratorAtItsLimit
        expr: swarmproof_generator_cpu_ratio > 0.9 or swarmproof_generator_lag_seconds > 0.05
        for: 15s
        labels: {severity: warning}
        annotations:
          summary: "The load generator is the bottleneck: use more workers"
