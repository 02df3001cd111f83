{{ config(materialized='materialized_view', schema='reports') }}
select manager, total from {{ ref('by_region') }} join {{ ref('managers') }} using (region)
