production:
  primary: { adapter: postgresql, database: postgres, pool: 10 }
  replica:
    adapter: postgresql
    database: postgres
    replica: true
    variables: { default_transaction_read_only: "on" }
  without_models: { adapter: postgresql, database: postgres }
  without_schema: { adapter: postgresql, database: template1 }
  without_right: { adapter: postgresql, database: postgres, username: stranger }
  other: { adapter: sqlite3, database: ":memory:" }
