# Rules for the `alerts` service; see docs/alerts.md.
alerts:
  failed:
    on: job.parked
    webhook: &webhook {env: MUSTER_WEBHOOK}
  failing:
    on: job.failing
    webhook: *webhook
  waiting:
    on: queue.waiting
    webhook: *webhook
  no-worker:
    on: queue.no_worker
    webhook: *webhook
  late:
    on: schedule.late
    webhook: *webhook
  unhealthy:
    on: broker.unhealthy
    webhook: *webhook
  warning:
    on: broker.warning
    webhook: *webhook
  broker-down:
    on: broker.down
    webhook: *webhook
