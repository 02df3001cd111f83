{{ config(materialized='materialized_view', options={'emit': {'changes': {'every': '100ms'}}}) }}
select count(*) as n from {{ ref('sales') }}
