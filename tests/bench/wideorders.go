//go:build linux

package main

import (
	"fmt"
	"math/rand/v2"
	"strings"
)

// wideOrders generates the orders of a web shop as JSON of about 3 kB. testdata/wide has their schemas. Every
// generator gives the same orders.
type wideOrders struct {
	*rand.Rand
	vocabulary []string
	count      int
}

func newWideOrders() *wideOrders {
	return &wideOrders{Rand: rand.New(rand.NewPCG(1, 2)), vocabulary: strings.Fields(
		"blue cotton shirt large kitchen steel garden lamp wireless cable organic coffee leather winter classic travel")}
}

// lines returns the next n orders. They are a millisecond apart and have 1,000 users. One amount in 100 is above 99.
func (g *wideOrders) lines(n int) (text []byte) {
	const start = 1767225600000
	for range n {
		g.count++
		text = fmt.Appendf(text, `{"id":"%036d","ts":%d,"user":"%036d","amount":%g,"type":"order.%s","context":%s,`+
			`"items":[%s],"shipping":%s,"billing":%s,`+
			`"payment":{"method":%q,"reference":"%x","risk":%d,"captured":true},"note":%q}`+"\n",
			g.count, start+g.count, g.IntN(1000), g.price(), g.oneOf("created", "paid", "shipped"), g.context(),
			g.list(10, ",", g.item), g.address(), g.address(), g.oneOf("card", "wallet", "invoice"), g.Uint64(),
			g.IntN(100), g.words(8)+g.oneOf("", "", "\n\"ring twice\""))
	}
	return text
}

func (g *wideOrders) context() string {
	return fmt.Sprintf(`{"app":{"name":"shop","version":"4.%d.1","build":%d},`+
		`"device":{"id":"%x","model":%q,"mobile":%t,"width":%d},`+
		`"user_agent":"Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/%d.0 Safari/537.36",`+
		`"page":{"url":"https://shop.example.com/checkout?cart=%x","title":%q},`+
		`"campaign":{"source":%q,"medium":"email","name":%q},"trace_id":"%x%x"}`,
		g.IntN(30), g.IntN(10_000), g.Uint64(), g.words(2), g.IntN(2) == 0, 320+g.IntN(2240), 90+g.IntN(50),
		g.Uint64(), g.words(7), g.words(1), g.words(3), g.Uint64(), g.Uint64())
}

func (g *wideOrders) item() string {
	category := func() string { return `"` + g.words(1) + `"` }
	option := func() string { return fmt.Sprintf(`{"name":%q,"value":%q}`, g.words(1), g.words(2)) }
	return fmt.Sprintf(`{"sku":"%x","name":%q,"description":%q,"quantity":%d,"price":%g,"gift":%t,"categories":[%s],`+
		`"image":"https://cdn.example.com/p/%x.jpg","tax":{"rate":0.19,"code":"standard"},"options":[%s]}`,
		g.Uint32(), g.words(7), g.words(17), 1+g.IntN(5), g.price(), g.IntN(10) == 0, g.list(4, ",", category),
		g.Uint64(), g.list(2, ",", option))
}

func (g *wideOrders) address() string {
	return fmt.Sprintf(`{"name":%q,"street":%q,"city":%q,"zip":"%05d","country":%q,"geo":{"lat":%.5f,"lon":%.5f}}`,
		g.words(4), g.words(5), g.oneOf("Berlin", "München", "Lyon", "Austin", "Leeds"), g.IntN(100_000),
		g.oneOf("DE", "FR", "US", "GB"), 120*g.Float64()-60, 200*g.Float64()-100)
}

func (g *wideOrders) price() float64 { return float64(1+g.IntN(10_000)) / 100 }

func (g *wideOrders) oneOf(choices ...string) string { return choices[g.IntN(len(choices))] }

func (g *wideOrders) words(limit int) string {
	return g.list(limit, " ", func() string { return g.oneOf(g.vocabulary...) })
}

// list joins 1 to limit results of element.
func (g *wideOrders) list(limit int, separator string, element func() string) string {
	elements := make([]string, 1+g.IntN(limit))
	for i := range elements {
		elements[i] = element()
	}
	return strings.Join(elements, separator)
}
