# Alerts with the thresholds of docs/reference/health.md, which says what to do about each. They
# expect a scrape and an evaluation every 10 s, as in prometheus.yml. `page` should wake somebody; `ticket` can wait until morning.
groups:
  - name: muster
    rules:
      - alert: MusterWebDown
        expr: up{job="muster"} == 0
        for: 20s
        labels: {severity: page}
        annotations:
          summary: muster web at {{ $labels.instance }} does not answer, so nothing is known about its brokers

      - alert: MusterDown
        expr: muster_up == 0
        for: 20s
        labels: {severity: page}
        annotations:
          summary: the broker {{ $labels.broker }} is down or hangs

      - alert: MusterUnhealthy
        expr: muster_unhealthy_reason{reason!~"database_away|sql_jobs_stopped"} == 1 # these have their own alerts
        for: 20s
        labels: {severity: page}
        annotations:
          summary: "the broker {{ $labels.broker }} is unhealthy: {{ $labels.reason }}"

      - alert: MusterDatabaseAway
        expr: muster_unhealthy_reason{reason="database_away"} == 1
        for: 20s
        labels: {severity: page}
        annotations:
          summary: the broker {{ $labels.broker }} is up, but cannot use its database; muster health says why

      # After 300 s, or what your jobs can tolerate. Jobs that a limit keeps back do not count; those of a paused queue do.
      - alert: MusterJobsWait
        expr: >-
          (muster_queue_oldest_ready_seconds and muster_queue_paused == 1
          or muster_queue_oldest_waiting_seconds) > 300
        labels: {severity: page}
        annotations:
          summary: a job in queue {{ $labels.queue }} has been waiting for {{ $value | humanizeDuration }}

      - alert: MusterJobsParked
        expr: >-
          muster_jobs{state="parked"}
          - (last_over_time(muster_jobs{state="parked"}[1h] offset 10m) or muster_jobs{state="parked"} * 0) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} more jobs in queue {{ $labels.queue }} failed for good; fix and retry or delete them"

      - alert: MusterKindFailsOnWorker
        expr: muster_worker_failing_kinds > 0
        for: 20s
        labels: {severity: ticket}
        annotations:
          summary: worker {{ $labels.worker }} cannot start or keeps failing {{ $value }} kinds of jobs; muster workers says why

      # Unlike increase(), these also count the first attempts of a kind whose series is new.
      - record: kind:muster_attempts:increase13m
        expr: muster_kind_attempts_total - muster_kind_attempts_total offset 13m >= 0 or muster_kind_attempts_total
      - record: kind:muster_attempts:increase1d
        expr: muster_kind_attempts_total - muster_kind_attempts_total offset 1d >= 0 or muster_kind_attempts_total

      # It counts attempts, so it does not matter how the jobs end. The second part keeps it firing while the retries become rare.
      - alert: MusterKindKeepsFailing
        expr: >-
          sum without (outcome) (kind:muster_attempts:increase13m{outcome="failed"}) >= 2
          > 2 * sum without (outcome) (kind:muster_attempts:increase13m{outcome="completed"})
          or
          sum without (outcome) (kind:muster_attempts:increase1d{outcome="failed"}) >= 2
          > 2 * sum without (outcome) (kind:muster_attempts:increase1d{outcome="completed"})
          and muster_kind_jobs_failing > 0
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: jobs of the kind {{ $labels.kind }} in queue {{ $labels.queue }} keep failing

      - alert: MusterHandlersFail
        expr: >-
          sum without (outcome) (rate(muster_attempts_failed_total{outcome="failed"}[1m]))
          > 0.1 * sum without (outcome) (rate(muster_jobs_finished_total{outcome="completed"}[1m]))
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: more than a tenth of the attempts in queue {{ $labels.queue }} fail

      # 10 times the value of the last day, and at least a second, since the smallest bucket is 5 ms. Not if a limit is the cause.
      - alert: MusterWaitsLonger
        expr: >-
          histogram_quantile(0.95, rate(muster_job_wait_seconds_bucket[5m]))
          > 10 * histogram_quantile(0.95, rate(muster_job_wait_seconds_bucket[1d])) > 1
          and muster_queue_oldest_waiting_seconds > 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: jobs in queue {{ $labels.queue }} wait much longer than usual; the workers cannot keep up

      - alert: MusterRunsLonger
        expr: >-
          histogram_quantile(0.95, rate(muster_job_run_seconds_bucket[5m]))
          > 3 * histogram_quantile(0.95, rate(muster_job_run_seconds_bucket[1d]))
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: jobs in queue {{ $labels.queue }} run much longer than usual; check the services they use

      - alert: MusterCommitsSlow
        expr: muster_commit_seconds{quantile="0.99"} > 0.1
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: the disk of {{ $labels.broker }} needs {{ $value | humanizeDuration }} for a commit

      - alert: MusterDiskLow
        expr: muster_disk_free_bytes < 4 * 64 * 1024 * 1024 # 4 times disk-reserve; PostgreSQL's disk needs an alert of its own
        labels: {severity: page}
        annotations:
          summary: "the broker {{ $labels.broker }} has {{ $value | humanize1024 }}B left on its own disk; new jobs will soon be refused"

      - alert: MusterWorkersLost
        expr: increase(muster_workers_lost_total[10m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: workers of {{ $labels.broker }} died or hung; their jobs run again

      - alert: MusterWorkerWarning
        expr: muster_warning{warning=~"worker_returns_jobs|worker_reconnects|worker_link_slow|app_unresponsive"} == 1
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: a worker of {{ $labels.broker }} is not working properly; muster health says why

      # Every warning that has no alert of its own, such as queue_full or standby_keys_differ.
      - alert: MusterWarning
        expr: >-
          muster_warning{warning!~"worker_returns_jobs|worker_reconnects|worker_link_slow|app_unresponsive",
          warning!="worker_fails_jobs",
          warning!~"no_standby|standby_lags|standby_disk_low|took_over|sql_jobs_wait|sql_jobs_refused"} == 1
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: the broker {{ $labels.broker }} warns of {{ $labels.warning }}; muster health says why

      - alert: MusterParkedTrimmed
        expr: increase(muster_jobs_trimmed_total[10m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: parked jobs in queue {{ $labels.queue }} were deleted to save space or because of their age

      - alert: MusterSchedulesMissed
        expr: increase(muster_schedule_times_total{verdict="missed"}[10m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: schedules missed runs while no scheduler was running or {{ $labels.broker }} was down

      - alert: MusterSchedulesOwed
        expr: muster_schedule_owed_seconds > 10
        for: 20s
        labels: {severity: page}
        annotations:
          summary: a schedule of {{ $labels.broker }} has been due for {{ $value | humanizeDuration }}, but no scheduler starts it

      - alert: MusterStoodStill
        expr: increase(muster_clock_shifts_total[10m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: the broker {{ $labels.broker }} was suspended for more than a second

      - alert: MusterSubmitsPileUp
        expr: muster_uncommitted_bytes > 8 * 1024 * 1024
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: clients of {{ $labels.broker }} submit faster than its disk can write

      - alert: MusterFramesRefused
        expr: increase(muster_frames_refused_total[10m]) + increase(muster_frames_dropped_total[10m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: a client or worker of {{ $labels.broker }} speaks another protocol or version, or lacks a permission

  # Only brokers with PostgreSQL have these figures.
  - name: muster-postgresql
    rules:
      # Delete this one if you run a single broker on purpose.
      - alert: MusterNoStandby
        expr: muster_standbys == 0 unless muster_standby_lag_seconds >= 3
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: the broker {{ $labels.broker }} has no standby that could take over

      - alert: MusterStandbyLags
        expr: muster_standby_lag_seconds >= 3
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: a standby of {{ $labels.broker }} is {{ $value | humanizeDuration }} behind and cannot take over

      - alert: MusterStandbyDiskLow
        expr: muster_warning{warning="standby_disk_low"} == 1
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: the standby of {{ $labels.broker }} has almost no space left on its own disk

      - alert: MusterTookOver
        expr: muster_warning{warning="took_over"} == 1
        labels: {severity: ticket}
        annotations:
          summary: a standby of {{ $labels.broker }} has taken over; unless that was planned, check the other host

      - alert: MusterSqlJobsStopped
        expr: muster_unhealthy_reason{reason="sql_jobs_stopped"} == 1
        for: 20s
        labels: {severity: page}
        annotations:
          summary: the broker {{ $labels.broker }} is not taking jobs from SQL; muster health says why

      - alert: MusterSqlJobsWait
        expr: muster_sql_jobs_oldest_seconds > 60 unless on (instance, broker) muster_unhealthy_reason{reason="database_away"}
        for: 1m  # a row is old at once if its transaction was long
        labels: {severity: page}
        annotations:
          summary: a job from SQL has been waiting for {{ $labels.broker }} for {{ $value | humanizeDuration }}

      - alert: MusterSqlJobsRefused
        expr: muster_sql_jobs{state="refused"} > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} jobs from SQL were refused by {{ $labels.broker }}; the reasons are in muster.inbox"
