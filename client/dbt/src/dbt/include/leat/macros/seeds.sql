{% materialization seed, adapter='leat' %}
  {% set relation = this.incorporate(type='table') %}
  {% set existing = load_cached_relation(this) %}
  {% set file = load_agate_table() %}
  {% set columns = get_seed_column_quoted_csv(model, file.column_names) %}
  {% do store_result('agate_table', response='OK', agate_table=file) %}

  {% do leat_run_hooks(pre_hooks, [false, true]) %}
  {% if not existing or not existing.is_table or should_full_refresh() %}
    {% do drop_relation_if_exists(existing) %}
    {% do create_csv_table(model, file) %}
    {% do adapter.copy_rows(relation, columns, file.rows) %}
    {% set outcome = 'CREATE' %}
  {% elif adapter.has_rows(relation, make_intermediate_relation(relation), columns, file.rows) %}
    {% set outcome = 'UNCHANGED' %} {# TRUNCATE would rebuild the dependents #}
  {% else %}
    {% do adapter.truncate_relation(relation) %}
    {% do adapter.copy_rows(relation, columns, file.rows) %}
    {% set outcome = 'INSERT' %}
  {% endif %}
  {% set count = file.rows | length %}
  {% do store_raw_result('main', message=outcome ~ ' ' ~ count, code=outcome, rows_affected=count) %}

  {% do leat_warn_of_ignored_configs() %}
  {% do leat_run_hooks(post_hooks, [true, false]) %}
  {{ return({'relations': [relation]}) }}
{% endmaterialization %}
