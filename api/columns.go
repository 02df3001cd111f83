package api

import (
	"sync"

	"leat/api/access"
	"leat/api/node"
	"leat/api/records"
	"leat/api/transport"
	"leat/codecs/recordfile"
	"leat/log/bus"
	"leat/queries/spec/sqltable"
)

type declaredColumn struct {
	Name string `json:"name"` // in the records
	Type string `json:"type"` // as Postgres spells it
	sqltable.Line
}

type columnsAnswer struct {
	OK      transport.OK     `json:"ok"`
	Columns []declaredColumn `json:"columns"`
}

// columns answers GET /broker/topics/{topic}/columns. The topic need not exist, because a producer may create it.
func (h *produceHandler) columns(req *transport.Request) (columnsAnswer, error) {
	a := columnsAnswer{Columns: []declaredColumn{}}
	topic, err := node.TopicName(req, access.Admin|access.Produce|access.Consume)
	if err != nil {
		return a, err
	}
	members, err := h.declaredMembers(req, topic)
	for _, m := range members {
		a.Columns = append(a.Columns, declaredColumn{m.Name, m.Type.String(), m.Line})
	}
	return a, err
}

func (h *produceHandler) declaredMembers(req *transport.Request, topic string) ([]sqltable.Member, error) {
	h.node.Settle(req.Deadline(), bus.MetaShard) // the table may just have been created through another node
	return h.tables.DeclaredMembers(topic)
}

// declare says how a file for a topic is read. The declarations are not looked up for a file of JSON objects;
// failure is set if that fails.
func (h *produceHandler) declare(req *transport.Request, topic string, o *records.File, failure *error) {
	members := sync.OnceValue(func() (list []sqltable.Member) {
		list, *failure = h.declaredMembers(req, topic)
		return list
	})
	o.Declared = func(column string) recordfile.Cells { return sqltable.CellsOf(members(), column) }
	o.LineTables = func() []recordfile.LineTable { return sqltable.LineTables(members()) }
}
