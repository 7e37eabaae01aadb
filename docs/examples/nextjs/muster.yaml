limits:
  kinds:
    # What the CRM allows, over all workers and with retries. Each attempt makes one call.
    customers.sync: { rate: 5/s }

schedules:
  daily-report:
    cron: "0 9 * * *"
    timezone: Asia/Tokyo
    kind: report.daily
