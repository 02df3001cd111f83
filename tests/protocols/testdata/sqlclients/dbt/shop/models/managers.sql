{{ config(materialized='ephemeral') }}
select region, manager from {{ ref('regions') }} where manager is not null
