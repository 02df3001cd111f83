{{ config(store_failures=true, severity='warn') }}
select region from {{ ref('by_region') }} where total < 10
