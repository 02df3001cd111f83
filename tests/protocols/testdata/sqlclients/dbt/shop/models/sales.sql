select id, region, amount from {{ source('shop', 'orders') }} where amount > 0
