schedules:
  daily-report:
    cron: "0 9 * * *"
    timezone: Asia/Tokyo
    kind: report.daily
