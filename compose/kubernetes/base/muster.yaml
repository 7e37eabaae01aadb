# Read by the scheduler and by muster-alerts: see docs/scheduler.md and docs/alerts.md.
schedules:
  # daily: {cron: "0 14 * * *", timezone: Europe/Madrid, kind: nap}
alerts:
  failed:
    on: job.parked
    webhook: &webhook {file: /keys/webhook.url}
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
