# Triggers each alert once and checks its text: promtool test rules alerts_test.yml
rule_files: [alerts.yml]
evaluation_interval: 10s

tests:
  # A broker with every problem, and one without any.
  - interval: 10s
    input_series:
      - {series: 'up{job="muster",instance="web"}', values: "1 1 0x80"}
      - {series: 'up{job="muster",instance="other"}', values: "1x80"}
      - {series: 'muster_up{broker="bad"}', values: "1 1 0x80"}
      - {series: 'muster_up{broker="good"}', values: "1x80"}
      - {series: 'muster_unhealthy_reason{broker="bad",reason="store_stalled"}', values: "1x80"}
      - {series: 'muster_queue_oldest_waiting_seconds{queue="late"}', values: "0+10x80"}
      - {series: 'muster_queue_oldest_waiting_seconds{queue="fine"}', values: "200x80"}
      - {series: 'muster_queue_oldest_ready_seconds{queue="limited"}', values: "0+10x80"}
      - {series: 'muster_queue_oldest_waiting_seconds{queue="limited"}', values: "0x80"}
      - {series: 'muster_queue_paused{queue="limited"}', values: "0x80"}
      - {series: 'muster_queue_oldest_ready_seconds{queue="paused"}', values: "0+10x80"}
      - {series: 'muster_queue_oldest_waiting_seconds{queue="paused"}', values: "0x80"}
      - {series: 'muster_queue_paused{queue="paused"}', values: "1x80"}
      - {series: 'muster_jobs{queue="late",state="parked"}', values: "5x30 7x50"}
      - {series: 'muster_jobs{queue="fine",state="parked"}', values: "5x30 4x50"}
      - {series: 'muster_worker_failing_kinds{worker="w"}', values: "1x80"}
      - {series: 'muster_worker_failing_kinds{worker="v"}', values: "0x80"}
      - {series: 'muster_attempts_failed_total{queue="late",outcome="failed"}', values: "0+2x80"}
      - {series: 'muster_jobs_finished_total{queue="late",outcome="completed"}', values: "0+10x80"}
      - {series: 'muster_attempts_failed_total{queue="fine",outcome="failed"}', values: "0+1x80"}
      - {series: 'muster_jobs_finished_total{queue="fine",outcome="completed"}', values: "0+20x80"}
      - {series: 'muster_commit_seconds{broker="bad",quantile="0.99"}', values: "0.25x80"}
      - {series: 'muster_commit_seconds{broker="good",quantile="0.99"}', values: "0.02x80"}
      - {series: 'muster_disk_free_bytes{broker="bad"}', values: "134217728x80"}
      - {series: 'muster_disk_free_bytes{broker="good"}', values: "1e11x80"}
      - {series: 'muster_workers_lost_total{broker="bad"}', values: "3x30 4x50"}
      - {series: 'muster_workers_lost_total{broker="good"}', values: "3x80"}
      - {series: 'muster_jobs_trimmed_total{queue="late"}', values: "0x30 9x50"}
      - {series: 'muster_jobs_trimmed_total{queue="fine"}', values: "9x80"}
      - {series: 'muster_schedule_times_total{broker="bad",verdict="missed"}', values: "0x30 1x50"}
      - {series: 'muster_schedule_times_total{broker="bad",verdict="fired"}', values: "0+1x80"}
      - {series: 'muster_schedule_owed_seconds{broker="bad"}', values: "400x80"}
      - {series: 'muster_schedule_owed_seconds{broker="good"}', values: "1x80"}
      - {series: 'muster_clock_shifts_total{broker="bad"}', values: "0x30 1x50"}
      - {series: 'muster_uncommitted_bytes{broker="bad"}', values: "9e6x80"}
      - {series: 'muster_uncommitted_bytes{broker="good"}', values: "8e6x80"}
      - {series: 'muster_frames_refused_total{broker="bad"}', values: "0x30 1x50"}
      - {series: 'muster_frames_dropped_total{broker="bad"}', values: "0x80"}
    alert_rule_test:
      - {alertname: MusterDown, eval_time: 30s} # once is not twice in a row
      - alertname: MusterWebDown
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: page, job: muster, instance: web}
            exp_annotations:
              summary: muster web at web does not answer, so nothing is known about its brokers
      - alertname: MusterDown
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: page, broker: bad}
            exp_annotations:
              summary: the broker bad is down or hangs
      - alertname: MusterUnhealthy
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: page, broker: bad, reason: store_stalled}
            exp_annotations:
              summary: "the broker bad is unhealthy: store_stalled"
      - alertname: MusterJobsWait
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: page, queue: late}
            exp_annotations:
              summary: a job in queue late has been waiting for 12m 0s
          - exp_labels: {severity: page, queue: paused}
            exp_annotations:
              summary: a job in queue paused has been waiting for 12m 0s
      - alertname: MusterJobsParked
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: ticket, queue: late, state: parked}
            exp_annotations:
              summary: "2 more jobs in queue late failed for good; fix and retry or delete them"
      - alertname: MusterKindFailsOnWorker
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: ticket, worker: w}
            exp_annotations:
              summary: worker w cannot start or keeps failing 1 kinds of jobs; muster workers says why
      - alertname: MusterHandlersFail
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: ticket, queue: late}
            exp_annotations:
              summary: more than a tenth of the attempts in queue late fail
      - alertname: MusterCommitsSlow
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: ticket, broker: bad, quantile: "0.99"}
            exp_annotations:
              summary: the disk of bad needs 250ms for a commit
      - alertname: MusterDiskLow
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: page, broker: bad}
            exp_annotations:
              summary: "the broker bad has 128MiB left on its own disk; new jobs will soon be refused"
      - alertname: MusterWorkersLost
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: ticket, broker: bad}
            exp_annotations:
              summary: workers of bad died or hung; their jobs run again
      - alertname: MusterParkedTrimmed
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: ticket, queue: late}
            exp_annotations:
              summary: parked jobs in queue late were deleted to save space or because of their age
      - alertname: MusterSchedulesMissed
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: ticket, broker: bad, verdict: missed}
            exp_annotations:
              summary: schedules missed runs while no scheduler was running or bad was down
      - alertname: MusterSchedulesOwed
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: page, broker: bad}
            exp_annotations:
              summary: a schedule of bad has been due for 6m 40s, but no scheduler starts it
      - alertname: MusterStoodStill
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: ticket, broker: bad}
            exp_annotations:
              summary: the broker bad was suspended for more than a second
      - alertname: MusterSubmitsPileUp
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: ticket, broker: bad}
            exp_annotations:
              summary: clients of bad submit faster than its disk can write
      - alertname: MusterFramesRefused
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: ticket, broker: bad}
            exp_annotations:
              summary: a client or worker of bad speaks another protocol or version, or lacks a permission

  # Four hours as usual, then ten minutes in which everything takes far longer.
  - interval: 1m
    input_series:
      - {series: 'muster_queue_oldest_waiting_seconds{queue="late"}', values: "0x240 5x10"}
      - {series: 'muster_queue_oldest_waiting_seconds{queue="fine"}', values: "5x251"}
      - series: 'muster_job_wait_seconds_bucket{queue="late",le="0.1"}'
        values: "0+10x240 2400+0x10"
      - series: 'muster_job_wait_seconds_bucket{queue="late",le="10"}'
        values: "0+10x240 2400+10x10"
      - series: 'muster_job_wait_seconds_bucket{queue="late",le="+Inf"}'
        values: "0+10x240 2400+10x10"
      - series: 'muster_job_wait_seconds_bucket{queue="fine",le="0.1"}'
        values: "0+10x240 2400+10x10"
      - series: 'muster_job_wait_seconds_bucket{queue="fine",le="10"}'
        values: "0+10x240 2400+10x10"
      - series: 'muster_job_wait_seconds_bucket{queue="fine",le="+Inf"}'
        values: "0+10x240 2400+10x10"
      - series: 'muster_job_run_seconds_bucket{queue="late",le="0.1"}'
        values: "0+10x240 2400+0x10"
      - series: 'muster_job_run_seconds_bucket{queue="late",le="10"}'
        values: "0+10x240 2400+10x10"
      - series: 'muster_job_run_seconds_bucket{queue="late",le="+Inf"}'
        values: "0+10x240 2400+10x10"
      - series: 'muster_job_run_seconds_bucket{queue="fine",le="0.1"}'
        values: "0+10x240 2400+10x10"
      - series: 'muster_job_run_seconds_bucket{queue="fine",le="10"}'
        values: "0+10x240 2400+10x10"
      - series: 'muster_job_run_seconds_bucket{queue="fine",le="+Inf"}'
        values: "0+10x240 2400+10x10"
    alert_rule_test:
      - alertname: MusterWaitsLonger
        eval_time: 248m
        exp_alerts:
          - exp_labels: {severity: ticket, queue: late}
            exp_annotations:
              summary: jobs in queue late wait much longer than usual; the workers cannot keep up
      - alertname: MusterRunsLonger
        eval_time: 248m
        exp_alerts:
          - exp_labels: {severity: ticket, queue: late}
            exp_annotations:
              summary: jobs in queue late run much longer than usual; check the services they use

  # Brokers with PostgreSQL.
  - interval: 10s
    input_series:
      - {series: 'muster_unhealthy_reason{broker="away",reason="database_away"}', values: "1x20"}
      - {series: 'muster_sql_jobs_oldest_seconds{broker="away"}', values: "90x20"}
      - {series: 'muster_standbys{broker="alone"}', values: "0x20"}
      - {series: 'muster_standbys{broker="bad"}', values: "0x20"}
      - {series: 'muster_standbys{broker="good"}', values: "1x20"}
      - {series: 'muster_standby_lag_seconds{broker="bad"}', values: "45x20"}
      - {series: 'muster_standby_lag_seconds{broker="good"}', values: "0.05x20"}
      - {series: 'muster_warning{broker="bad",warning="standby_disk_low"}', values: "1x20"}
      - {series: 'muster_warning{broker="bad",warning="standby_keys_differ"}', values: "1x20"}
      - {series: 'muster_warning{broker="alone",warning="took_over"}', values: "1x20"}
      - {series: 'muster_warning{broker="bad",warning="app_unresponsive"}', values: "1x20"}
      - {series: 'muster_warning{broker="bad",warning="worker_fails_jobs"}', values: "1x20"}
      - {series: 'muster_unhealthy_reason{broker="bad",reason="sql_jobs_stopped"}', values: "1x20"}
      - {series: 'muster_sql_jobs_oldest_seconds{broker="bad"}', values: "90x20"}
      - {series: 'muster_sql_jobs_oldest_seconds{broker="good"}', values: "1x20"}
      - {series: 'muster_sql_jobs{broker="bad",state="refused"}', values: "2x20"}
      - {series: 'muster_sql_jobs{broker="good",state="refused"}', values: "0x20"}
      - {series: 'muster_sql_jobs{broker="good",state="waiting"}', values: "50x20"}
    alert_rule_test:
      - {alertname: MusterUnhealthy, eval_time: 2m} # each problem raises one alert
      - alertname: MusterDatabaseAway
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: page, broker: away, reason: database_away}
            exp_annotations:
              summary: the broker away is up, but cannot use its database; muster health says why
      - alertname: MusterNoStandby
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: ticket, broker: alone}
            exp_annotations:
              summary: the broker alone has no standby that could take over
      - alertname: MusterStandbyLags
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: ticket, broker: bad}
            exp_annotations:
              summary: a standby of bad is 45s behind and cannot take over
      - alertname: MusterStandbyDiskLow
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: ticket, broker: bad, warning: standby_disk_low}
            exp_annotations:
              summary: the standby of bad has almost no space left on its own disk
      - alertname: MusterWorkerWarning
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: ticket, broker: bad, warning: app_unresponsive}
            exp_annotations:
              summary: a worker of bad is not working properly; muster health says why
      - alertname: MusterWarning
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: ticket, broker: bad, warning: standby_keys_differ}
            exp_annotations:
              summary: the broker bad warns of standby_keys_differ; muster health says why
      - alertname: MusterTookOver
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: ticket, broker: alone, warning: took_over}
            exp_annotations:
              summary: a standby of alone has taken over; unless that was planned, check the other host
      - alertname: MusterSqlJobsStopped
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: page, broker: bad, reason: sql_jobs_stopped}
            exp_annotations:
              summary: the broker bad is not taking jobs from SQL; muster health says why
      - alertname: MusterSqlJobsWait
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: page, broker: bad}
            exp_annotations:
              summary: a job from SQL has been waiting for bad for 1m 30s
      - alertname: MusterSqlJobsRefused
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: ticket, broker: bad, state: refused}
            exp_annotations:
              summary: 2 jobs from SQL were refused by bad; the reasons are in muster.inbox

  # Kinds that begin to fail after 20 minutes. The series of a rare kind begin only with its first failure.
  - interval: 1m
    input_series:
      - {series: 'muster_kind_attempts_total{queue="q",kind="daily",outcome="failed"}', values: "_x20 3 4 4 5 5 5 5 6x8 7x15 8x30"}
      - {series: 'muster_kind_attempts_total{queue="q",kind="daily",outcome="completed"}', values: "_x20 0x65"}
      - {series: 'muster_kind_jobs_failing{queue="q",kind="daily"}', values: "_x20 1x65"}
      - {series: 'muster_kind_attempts_total{queue="q",kind="long-backoff",outcome="failed"}', values: "_x20 1x9 2x9 3x9 4x9 5x9 6x15"}
      - {series: 'muster_kind_attempts_total{queue="q",kind="long-backoff",outcome="completed"}', values: "_x20 0x65"}
      - {series: 'muster_kind_jobs_failing{queue="q",kind="long-backoff"}', values: "_x20 1x65"}
      - {series: 'muster_kind_attempts_total{queue="q",kind="expires",outcome="failed"}', values: "0x20 5+5x45 230x20"}
      - {series: 'muster_kind_attempts_total{queue="q",kind="expires",outcome="completed"}', values: "0+1000x20 20000x65"}
      - {series: 'muster_kind_jobs_failing{queue="q",kind="expires"}', values: "0x86"}
      - {series: 'muster_kind_attempts_total{queue="q",kind="mended",outcome="failed"}', values: "_x20 1x65"}
      - {series: 'muster_kind_attempts_total{queue="q",kind="mended",outcome="completed"}', values: "_x20 0x29 1x35"}
      - {series: 'muster_kind_jobs_failing{queue="q",kind="mended"}', values: "_x20 1x29 0x35"}
      - {series: 'muster_kind_attempts_total{queue="q",kind="busy",outcome="failed"}', values: "0+3x86"}
      - {series: 'muster_kind_attempts_total{queue="q",kind="busy",outcome="completed"}', values: "0+100x86"}
      - {series: 'muster_kind_jobs_failing{queue="q",kind="busy"}', values: "2x86"}
    alert_rule_test:
      - {alertname: MusterKindKeepsFailing, eval_time: 19m}
      - alertname: MusterKindKeepsFailing
        eval_time: 35m
        exp_alerts:
          - exp_labels: {severity: ticket, queue: q, kind: daily}
            exp_annotations:
              summary: jobs of the kind daily in queue q keep failing
          - exp_labels: {severity: ticket, queue: q, kind: long-backoff}
            exp_annotations:
              summary: jobs of the kind long-backoff in queue q keep failing
          - exp_labels: {severity: ticket, queue: q, kind: expires}
            exp_annotations:
              summary: jobs of the kind expires in queue q keep failing
      - alertname: MusterKindKeepsFailing
        eval_time: 80m
        exp_alerts:
          - exp_labels: {severity: ticket, queue: q, kind: daily}
            exp_annotations:
              summary: jobs of the kind daily in queue q keep failing
          - exp_labels: {severity: ticket, queue: q, kind: long-backoff}
            exp_annotations:
              summary: jobs of the kind long-backoff in queue q keep failing
