config-version: 2
name: dbt_leat
version: "1.0"
macro-paths: [macros]
