package scalar

// aggregateFunctions is the table of aggregate functions. They have a name space of their own.
var aggregateFunctions = []function{
	{name: "count", takes: "any?", gives: "int8", eval: unordered(countOf),
		doc: "the number of values that are not null; `count(*)` counts rows"},
	{name: "sum", takes: "int2 | int4", gives: "int8", eval: unordered(sumOf),
		doc: "the total; floats are summed exactly and rounded once, so their order does not matter"},
	{name: "sum", takes: "int8", gives: "numeric", eval: unordered(sumOf)},
	{name: "sum", takes: "T", gives: "T", each: "numeric float4 float8 interval", eval: unordered(sumOf)},
	{name: "avg", takes: "int2 | int4 | int8 | numeric", gives: "numeric", eval: unordered(averageOf), doc: "the mean"},
	{name: "avg", takes: "T", gives: "T", each: "float8 interval", eval: unordered(averageOf)},
	{name: "min max", takes: "any", gives: "any", eval: unordered(extremeOf), doc: "the smallest and the greatest value"},
	{name: "any_value", takes: "any", gives: "any", eval: unordered(anyValueOf), doc: "one of the values"},
	{name: "bool_and every bool_or", takes: "bool", gives: "bool", eval: unordered(bitsOf),
		doc: "whether all values are true; `bool_or`: at least one"},
	{name: "bit_and bit_or bit_xor", takes: "T", gives: "T", each: "int2 int4 int8", eval: unordered(bitsOf),
		doc: "all values combined bit by bit"},

	{name: "array_agg", takes: "anyelement | anyarray", gives: "anyarray", eval: ordered(listedInArray),
		doc: "all values, including nulls; arrays get a further dimension"},
	{name: "string_agg", takes: "T T", gives: "T", each: "text bytea", eval: ordered(listedInString),
		doc: "concatenates the values, with the second argument as the separator"},
	{name: "jsonb_agg", takes: "any", gives: "jsonb", eval: ordered(listedInJSON),
		doc: "an array of all values, including nulls"},
	{name: "jsonb_object_agg", takes: "any any", gives: "jsonb", eval: ordered(listedInObject),
		doc: "an object of names and values; if a name occurs twice, the last value wins"},

	{name: varianceNames, takes: "int2 | int4 | int8 | numeric", gives: "numeric", eval: unordered(exactVarianceOf),
		doc: "the variance and the standard deviation of a sample, or with `_pop` of a population"},
	{name: varianceNames, takes: "float8", gives: "float8", eval: unordered(floatVarianceOf)},
	{name: "corr covar_pop covar_samp", takes: "float8 float8", gives: "float8", eval: unordered(regressionOf),
		doc: "the correlation and the covariance of the pairs without a null"},
	{name: "regr_slope regr_intercept regr_r2 regr_avgx regr_avgy regr_sxx regr_sxy regr_syy", takes: "float8 float8",
		gives: "float8", eval: unordered(regressionOf),
		doc: "linear regression by least squares; the arguments are (y, x)"},
	{name: "regr_count", takes: "float8 float8", gives: "int8", eval: unordered(regressionOf),
		doc: "the number of pairs without a null"},

	{name: "percentile_cont", takes: "float8 T", gives: "T", each: "float8 interval", eval: withinGroup(percentilesOf),
		doc: "`percentile_cont(0.5) WITHIN GROUP (ORDER BY x)` is the interpolated median. The fraction must be a " +
			"constant, or an array of up to 128 constants"},
	{name: "percentile_cont", takes: "float8[] T", gives: "T[]", each: "float8 interval",
		eval: withinGroup(percentilesOf)},
	{name: "percentile_disc", takes: "float8 any", gives: "any", eval: withinGroup(percentilesOf),
		doc: "like `percentile_cont`, but returns one of the input values instead of interpolating"},
	{name: "percentile_disc", takes: "float8[] anyelement", gives: "anyarray", eval: withinGroup(percentilesOf)},
	{name: "mode", takes: "any", gives: "any", eval: withinGroup(modeOf),
		doc: "`mode() WITHIN GROUP (ORDER BY x)` is the most frequent value; ties go to the first in order"},

	{name: "min_by max_by", takes: "any any", gives: "any", eval: unordered(chosenOf),
		doc: "`min_by(x, y)` is the x of the row with the smallest y. Rows with a null are skipped. Not in Postgres"},
	{name: "approx_count_distinct", takes: "any", gives: "int8", eval: unordered(estimatedCountOf),
		doc: "`count(DISTINCT x)` with a standard error of 0.81 %, and little memory over a stream; not in Postgres"},
	{name: "approx_percentile", takes: "float8 float8", gives: "float8", eval: unordered(estimatedPercentileOf),
		doc: "`approx_percentile(x, 0.9)` is `percentile_disc`, off by at most 0.4 %, with " +
			"little memory; not in Postgres"},
}

const varianceNames = "variance var_samp var_pop stddev stddev_samp stddev_pop"
