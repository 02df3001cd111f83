package tpch

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// PublishedVariable is the environment variable that may name the folder "queries" of the TPC's program dbgen. Its
// templates are the TPC's, and are not a part of this repository.
const PublishedVariable = "LEAT_TPCH_TEMPLATES"

// parameters are the values that the specs have in place of the parameters of the templates.
var parameters = [Questions]string{
	"90", "15,BRASS,EUROPE", "BUILDING,1995-03-15", "1993-07-01", "ASIA,1994-01-01", "1994-01-01,0.06,24",
	"FRANCE,GERMANY", "BRAZIL,AMERICA,ECONOMY ANODIZED STEEL", "green", "1993-10-01", "GERMANY,0.001",
	"MAIL,SHIP,1994-01-01", "special,requests", "1995-09-01", "1996-01-01",
	"Brand#45,MEDIUM POLISHED,3,9,14,19,23,36,45,49", "Brand#23,MED BOX", "300", "Brand#12,Brand#23,Brand#34,1,10,20",
	"forest,1994-01-01,CANADA", "SAUDI ARABIA", "13,17,18,23,29,30,31",
}

// adaptations make one SELECT of a template, by patterns and their replacements.
var adaptations = [][2]string{
	{`--.*|:[xos]\b|:n -1|drop view.*`, ""},
	{`:n`, "limit"},
	{`day \(3\)`, "day"}, // Postgres has no such precision
	{`(?s)create view (.*?\) as)(.*?);`, "with $1 ($2)"},
	{`;`, ""},
}

// Published returns a question as the TPC has published it, from its template in a folder.
func Published(folder string, question int) (q Query, statement string, err error) {
	template, err := os.ReadFile(filepath.Join(folder, fmt.Sprint(question, ".sql")))
	if err != nil {
		return q, "", fmt.Errorf("read the template of a question: %w", err)
	}
	statement = string(template)
	for _, a := range adaptations {
		statement = regexp.MustCompile(a[0]).ReplaceAllString(statement, a[1])
	}
	for i, value := range slices.Backward(strings.Split(parameters[question-1], ",")) { // :10 before :1
		statement = strings.ReplaceAll(statement, fmt.Sprint(":", i+1), value)
	}
	return withTables(fmt.Sprint("tpch_published_q", question), statement), statement, nil
}
