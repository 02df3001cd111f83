{% materialization seed, adapter='leat' %}
  {% set relation = this.incorporate(type='table') %}
  {% set existing = load_cached_relation(this) %}
  {% set file = load_agate_table() %}
  {% set columns = get_seed_column_quoted_csv(model, file.column_names) %}
  {% set as_table = (config.get('options') or {}).get('table') %}
  {# dbt itself ignores the unique_key of a seed, so a project may have one that its file does not satisfy. #}
  {% set key = leat_unique_key() if as_table else [] %}
  {% do store_result('agate_table', response='OK', agate_table=file) %}

  {% do leat_run_hooks(pre_hooks, [false, true]) %}
  {% set creates = not existing or not existing.is_table or should_full_refresh() %}
  {% if creates %}
    {% do drop_relation_if_exists(existing) %}
    {% do leat_create_seed(relation, file, key, as_table) %}
  {% elif key %}
    {% do adapter.warn_of_other_key(relation, key) %}
  {% endif %}
  {% if leat_unique_key() and not key %}
    {% do adapter.warn_of_unused_key(relation) %}
  {% endif %}
  {% set changes = adapter.load_seed(relation, columns, file.rows) %}
  {% set outcome = 'CREATE' if creates else 'INSERT' if changes else 'UNCHANGED' %}
  {% set count = file.rows | length %}
  {% set message = outcome ~ ' ' ~ count ~ (' (' ~ changes ~ ' changed)' if outcome == 'INSERT' else '') %}
  {% do store_raw_result('main', message=message, code=outcome, rows_affected=count) %}

  {% do leat_warn_of_ignored_configs() %}
  {% do leat_run_hooks(post_hooks, [true, false]) %}
  {{ return({'relations': [relation]}) }}
{% endmaterialization %}

{% macro leat_create_seed(relation, file, unique_key, as_table) %}
  {% set quoting = config.get('quote_columns') %}
  {% set definitions = [] %}
  {% for name in file.column_names %}
    {% set type = config.get('column_types', {}).get(name) or adapter.convert_type(file, loop.index0) %}
    {% do definitions.append(adapter.quote_seed_column(name | string, quoting) ~ ' ' ~ type) %}
  {% endfor %}
  {% set key = [] %}
  {% for name in unique_key %}
    {% do key.append(adapter.quote_seed_column(name, quoting)) %}
  {% endfor %}
  {% set append_only = adapter.seed_needs_stream(model, graph.nodes) if as_table is none else not as_table %}
  {% do adapter.create_seed(relation, definitions, file.column_names, key, append_only) %}
{% endmacro %}
