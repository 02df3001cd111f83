shop:
  target: test
  outputs:
    test:
      type: leat
      host: 127.0.0.1
      port: "{{ env_var('LEAT_SQL_PORT') | int }}"
      user: dbt
      dbname: leat
      schema: mart
      threads: 4
