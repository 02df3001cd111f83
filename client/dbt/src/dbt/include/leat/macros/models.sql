{% materialization view, adapter='leat' %}
  {{ return(leat_define_view('view')) }}
{% endmaterialization %}

{% materialization materialized_view, adapter='leat' %}
  {{ return(leat_define_view('materialized_view')) }}
{% endmaterialization %}

{% materialization table, adapter='leat' %}
  {# Options, such as a sink, need a materialized view. #}
  {{ return(leat_define_view('materialized_view', may_compute=not config.get('options'))) }}
{% endmaterialization %}

{% materialization incremental, adapter='leat' %}
  {% do exceptions.raise_compiler_error(
    "Leat has no incremental models. Use materialized='materialized_view', which Leat updates as records arrive, "
    ~ "and remove the is_incremental() condition.") %}
{% endmaterialization %}

{% materialization snapshot, adapter='leat' %}
  {% do exceptions.raise_compiler_error(
    "Leat has no snapshots: they need transactions of several writes. Take them in another database.") %}
{% endmaterialization %}

{# Leat compares the statement with the stored one, and rebuilds what a change affects. So it is sent in every run. #}
{% macro leat_define_view(type, may_compute=false) %}
  {% set relation = this.incorporate(type=type) %}
  {% set existing = load_cached_relation(this) %}
  {% set materialized = type == 'materialized_view' %}
  {% set definition %}
    {{ relation }} {{ adapter.with_options(config.get('options')) if materialized }} as
{{ sql }}
  {% endset %}

  {% set computed = existing and existing.is_table and adapter.is_computed(existing) %}
  {% if existing and existing.is_table and not computed and not should_full_refresh() %}
    {% do exceptions.raise_compiler_error(
      relation ~ " is a table. Give the model another name, or run it with --full-refresh to delete the table's rows.") %}
  {% endif %}

  {% do leat_run_hooks(pre_hooks, [false, true]) %}
  {% if config.get('sql_header') %}
    {% do run_query(config.get('sql_header')) %}
  {% endif %}
  {% if config.get('contract').enforced %}
    {% do get_assert_columns_equivalent(sql) %}
  {% endif %}

  {% if existing and (existing.type != type and not (computed and may_compute) or should_full_refresh()) %}
    {# Nothing can undo the drop, so a mistake in the model has to show before it. #}
    {% do run_query('explain ' ~ ('create materialized view ' ~ definition if materialized and not may_compute else sql)) %}
    {% do adapter.drop_relation(existing) %}
  {% endif %}

  {% if may_compute %}
    {% set relation = leat_build_table_model(relation) %}
  {% elif materialized %}
    {% call statement('main') -%}
      create or replace materialized view {{ definition | trim }}
    {% endcall %}
  {% else %}
    {% set replacement = 'create or replace view ' ~ definition | trim %}
    {% do write(replacement) %}
    {% do adapter.replace_view(replacement, selected_resources, graph.nodes) %}
    {% do store_raw_result('main', message='CREATE VIEW', code='CREATE VIEW', rows_affected=-1) %}
  {% endif %}
  {% if relation.is_materialized_view %}
    {# A new view computes its rows after CREATE has returned. Tests must not see only a part of them. #}
    {% do run_query('refresh materialized view ' ~ relation) %}
  {% endif %}

  {% do leat_warn_of_ignored_configs() %}
  {% do leat_run_hooks(post_hooks, [true, false]) %}
  {{ return({'relations': [relation]}) }}
{% endmacro %}

{# Returns the relation with the type that it has got. #}
{% macro leat_build_table_model(relation) %}
  {% do write(sql) %}
  {% set count = adapter.build_table_model(relation, sql | trim, leat_unique_key()) %}
  {% if count is none %}
    {% do store_raw_result('main', message='CREATE MATERIALIZED VIEW', code='CREATE MATERIALIZED VIEW', rows_affected=-1) %}
    {{ return(relation) }}
  {% endif %}
  {% if leat_unique_key() %}
    {% do adapter.warn_of_other_key(relation, leat_unique_key()) %}
  {% endif %}
  {% do store_raw_result('main', message='SELECT ' ~ count, code='SELECT', rows_affected=count) %}
  {{ return(relation.incorporate(type='table')) }}
{% endmacro %}
