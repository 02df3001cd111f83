{# dbt sorts hooks by whether they are inside the transaction. There is none, but they keep that order. #}
{% macro leat_run_hooks(hooks, order) %}
  {% for inside in order %}
    {% do run_hooks(hooks, inside_transaction=inside) %}
  {% endfor %}
{% endmacro %}

{% macro leat_unique_key() %}
  {% set key = config.get('unique_key') or [] %}
  {{ return([key] if key is string else key) }}
{% endmacro %}

{% macro leat_warn_of_ignored_configs() %}
  {% set constraints = model.get('constraints') or model.columns.values() | selectattr('constraints') | list %}
  {% for name, value, reason in [
    ('grants', config.get('grants'), 'the scopes of tokens decide who may read'),
    ('persist_docs', config.persist_relation_docs() or config.persist_column_docs(), 'Leat stores no comments'),
    ('indexes', config.get('indexes'), 'Leat only has the index of a key'),
    ('constraints', constraints, 'Leat does not enforce them; use data tests'),
  ] if value %}
    {% do exceptions.warn(model.name ~ ': "' ~ name ~ '" has no effect, because ' ~ reason) %}
  {% endfor %}
{% endmacro %}

{# Leat has no temporary tables. A unit test gets an ordinary one in its schema, which dbt drops afterwards. #}
{% macro leat__make_temp_relation(base_relation, suffix) %}
  {{ return(postgres__make_relation_with_suffix(base_relation, suffix, dstring=true)) }}
{% endmacro %}

{% macro leat__create_table_as(temporary, relation, sql) -%}
  create table {{ relation }} as
{{ sql }}
{%- endmacro %}
