package tpch

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"
)

const (
	offersOfPart = 4
	linesOfOrder = 7 // at most
)

var regions = [...]string{"AFRICA", "AMERICA", "ASIA", "EUROPE", "MIDDLE EAST"}

var nations = [...]struct {
	name   string
	region int
}{
	{"ALGERIA", 0}, {"ARGENTINA", 1}, {"BRAZIL", 1}, {"CANADA", 1}, {"EGYPT", 4}, {"ETHIOPIA", 0}, {"FRANCE", 3},
	{"GERMANY", 3}, {"INDIA", 2}, {"INDONESIA", 2}, {"IRAN", 4}, {"IRAQ", 4}, {"JAPAN", 2}, {"JORDAN", 4},
	{"KENYA", 0}, {"MOROCCO", 0}, {"MOZAMBIQUE", 0}, {"PERU", 1}, {"CHINA", 2}, {"ROMANIA", 3}, {"SAUDI ARABIA", 4},
	{"VIETNAM", 2}, {"RUSSIA", 3}, {"UNITED KINGDOM", 3}, {"UNITED STATES", 1},
}

// values makes random rows. Its methods for tables take the number of a key, from 0.
type values struct {
	*rand.Rand
	seed                                uint64
	suppliers, customers, parts, orders int // how many keys there are
}

func (v values) nation(n int) Row { return Row{number(n), nations[n].name, number(nations[n].region)} }

func (v values) supplier(n int) Row {
	nation := v.nationKey()
	return Row{
		number(n + 1), fmt.Sprintf("Supplier#%09d", n+1), v.address(), number(nation), v.phone(nation), v.balance(),
		pick(v, "reliable", "quick to answer", "closed in August", "Complaints about a Customer", "Customer has Complaints"),
	}
}

func (v values) customer(n int) Row {
	nation := v.nationKey()
	return Row{
		number(n + 1), fmt.Sprintf("Customer#%09d", n+1), v.address(), number(nation), v.phone(nation), v.balance(),
		pick(v, "BUILDING", "BUILDING", "AUTOMOBILE", "FURNITURE", "HOUSEHOLD", "MACHINERY"),
		pick(v, "pays early", "pays late", "prefers the phone"),
	}
}

func (v values) part(n int) Row {
	colour := func() string { return pick(v, "forest", "green", "ivory", "navy", "salmon") }
	kind := pick(v, "ECONOMY", "MEDIUM", "PROMO", "SMALL") + pick(v, " ANODIZED", " POLISHED") +
		pick(v, " BRASS", " BRASS", " STEEL")
	if v.oneIn(6) {
		kind = "ECONOMY ANODIZED STEEL"
	}
	family := v.IntN(4)
	return Row{
		number(n + 1), colour() + " " + colour(), "Manufacturer#" + number(family+1),
		[]string{"Brand#12", "Brand#23", "Brand#34", "Brand#45"}[family], kind,
		number(pick(v, 3, 5, 9, 15, 15, v.between(1, 50))),
		pick(v, "MED", []string{"SM", "MED", "LG", "JUMBO"}[family]) + pick(v, " BOX", " BOX", " CASE", " PKG"),
	}
}

func (v values) offer(n int) Row {
	part := n / offersOfPart
	return Row{
		number(part + 1), v.supplierOf(part, n%offersOfPart), number(v.between(1, pick(v, 30, 30, 9999))),
		hundredths(pick(v, 10_000, v.between(100, 100_000))), // some offers for a part have the same cost
	}
}

func (v values) order(n int) Row {
	customer := v.IntN(v.customers/4)*4 + v.between(1, 3) // every fourth customer has no order
	return Row{
		number(n + 1), number(customer), pick(v, "F", "F", "O", "P"), hundredths(v.between(100_000, 50_000_000)),
		date(v.dayOf(n)), pick(v, "1-URGENT", "2-HIGH", "3-MEDIUM", "4-NOT SPECIFIED", "5-LOW"), number(v.IntN(2)),
		pick(v, "as usual", "ring twice", "requests nothing special", "special packing requests"),
	}
}

func (v values) line(n int) Row {
	order, part, quantity := n/linesOfOrder, v.IntN(v.parts), v.between(1, 50)
	if isBulk(order) {
		quantity = v.between(37, 50)
	}
	ordered := v.dayOf(order)
	shipped := ordered + v.between(1, 121)
	return Row{
		number(order + 1), number(n%linesOfOrder + 1), number(part + 1), v.supplierOf(part, v.IntN(offersOfPart)),
		hundredths(100 * quantity), hundredths(quantity * v.between(90_000, 200_000)), hundredths(v.between(0, 10)),
		hundredths(v.between(0, 8)), pick(v, "A", "N", "R"), pick(v, "F", "O"),
		date(shipped), date(ordered + v.between(30, 90)), date(shipped + v.between(1, 30)),
		pick(v, "DELIVER IN PERSON", "DELIVER IN PERSON", "COLLECT COD", "NONE"),
		pick(v, "AIR", "AIR", "MAIL", "SHIP", "RAIL", "TRUCK"),
	}
}

// isBulk reports whether an order has all lines, with about 300 pieces together.
func isBulk(order int) bool { return order%16 == 0 }

// supplierOf returns the key of one of the suppliers that may offer a part.
func (v values) supplierOf(part, i int) string {
	return number((part+i*(v.suppliers/offersOfPart))%v.suppliers + 1)
}

// dayOf returns the day of an order, from 1992 to August 1998. It does not change, and the lines depend on it.
func (v values) dayOf(order int) int { return int(rand.NewPCG(v.seed, uint64(order)).Uint64() % 2406) }

// nationKey prefers Brazil, Canada, France, Germany, China and Saudi Arabia.
func (v values) nationKey() int { return pick(v, 2, 3, 6, 7, 18, 20, v.IntN(len(nations))) }

func (v values) phone(nation int) string {
	return fmt.Sprintf("%d-%03d-%04d", nation+10, v.IntN(1000), v.IntN(10_000))
}

func (v values) address() string {
	return number(v.between(1, 200)) + pick(v, " Mill Lane", " Dock Road", " High Street")
}

func (v values) balance() string { return hundredths(v.between(-99_999, 999_999)) }

func (v values) between(low, high int) int { return low + v.IntN(high-low+1) }

func (v values) oneIn(n int) bool { return v.IntN(n) == 0 }

func pick[T any](v values, list ...T) T { return list[v.IntN(len(list))] }

func number(n int) string { return strconv.Itoa(n) }

func hundredths(n int) string { return strconv.FormatFloat(float64(n)/100, 'f', 2, 64) }

// date returns the date that is a number of days after the start of 1992.
func date(day int) string {
	return time.Date(1992, time.January, 1+day, 0, 0, 0, 0, time.UTC).Format(time.DateOnly)
}
