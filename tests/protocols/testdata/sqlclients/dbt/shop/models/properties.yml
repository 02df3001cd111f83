sources:
  - name: shop
    schema: public
    tables:
      - name: orders

models:
  - name: by_region
    columns:
      - name: region
        data_tests:
          - unique
          - relationships:
              arguments: { to: ref('regions'), field: region }

unit_tests:
  - name: sums_each_region
    model: by_region
    given:
      - input: ref('sales')
        rows: [{ region: north, amount: 1 }, { region: north, amount: 2 }]
    expect:
      rows: [{ region: north, total: "3.00" }]
