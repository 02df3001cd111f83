// Package sources answers the requests for sources, which follow the tables of a database or the topics of a Kafka,
// and for the connections to these systems.
package sources

import (
	"context"
	"net/http"
	"time"

	"leat/api/access"
	"leat/api/node"
	"leat/api/transport"
	"leat/log/bus"
	"leat/queries/source"
)

// Service manages the sources. Its methods are those of source.Manager.
type Service interface {
	Parse(body []byte, name string) (source.Spec, error)
	Validate(ctx context.Context, s source.Spec) (source.Accepted, error)
	Create(ctx context.Context, s source.Spec) (source.Accepted, error)
	PutIf(ctx context.Context, s source.Spec, force bool, digest string) (source.Accepted, error)
	Get(name string) (source.Status, error)
	List() ([]source.Status, error)
	Pause(ctx context.Context, name string) (warning string, err error)
	Resume(ctx context.Context, name string, allowLoss bool) (warnings []string, err error)
	Copy(ctx context.Context, name string, tables []string) (topics, warnings []string, err error)
	Delete(ctx context.Context, name string, o source.DeleteOptions) (source.Deleted, error)
	Connections() []source.Connection
	Browse(ctx context.Context, kind, connection string) ([]source.Offer, error)
}

// Readers are the scopes that may see the status of a source.
const Readers = access.Admin | access.Consume | access.Query

// databaseTime limits a request that asks the database, and creates or deletes a topic for each table.
const databaseTime = time.Minute

// HideReaders removes the names of the queries that the grants do not cover from an error.
type HideReaders func(access.Grants, error) error

// Limit returns a context in which errors name only the tables and views that the grants cover.
type Limit func(context.Context, access.Grants) context.Context

// Handler answers the requests.
type Handler struct {
	node    *node.Node
	sources Service
	hide    HideReaders
	limit   Limit
}

// New returns the handler for the sources of a node.
func New(n *node.Node, sources Service, hide HideReaders, limit Limit) *Handler {
	return &Handler{n, sources, hide, limit}
}

// covers returns an error unless the token covers a source or a connection. The prefix of a token has to cover the name
// followed by a dot, and so all topics that a source of this name can have.
func covers(req *transport.Request, scopes access.Scope, name string) error {
	return node.CoversTopic(scopes, bus.SourceTopic(name, ""))(req.Grants)
}

// sourceName returns the name of the source in the path, and checks that the token covers it.
func sourceName(req *transport.Request, scopes access.Scope) (string, error) {
	name, ok := req.Path("source")
	if !ok {
		name = "%"
	}
	if err := source.CheckName(name); err != nil {
		return "", err
	}
	return name, covers(req, scopes, name)
}

// readSpec reads the spec in the body, and checks that the token covers the source and its connection. name is that in
// the path, or "".
func (h *Handler) readSpec(req *transport.Request, name string) (s source.Spec, err error) {
	_, plain, err := req.ReadText(transport.JSONBytes)
	if err == nil {
		s, err = h.sources.Parse(plain, name)
	}
	if err != nil {
		req.HideBody() // a common mistake is to send the address of the database
		return s, err
	}
	if err := covers(req, access.Admin, s.Name); err != nil {
		return s, err
	}
	return s, covers(req, access.Admin, s.Connection)
}

// Accepted answers a spec without problems.
type Accepted struct {
	OK transport.OK `json:"ok"`
	source.Accepted
}

// Create answers POST /sources with Accepted: 201, or 200 if the same source was there.
func (h *Handler) Create(req *transport.Request) error {
	s, err := h.readSpec(req, "")
	if err != nil {
		return err
	}
	a, err := h.sources.Create(req.Timeout(databaseTime), s)
	if err != nil {
		return err
	}
	return sendAccepted(req, a)
}

// Put answers PUT /sources/{source} with Accepted: 201, or 200 if the source was there.
func (h *Handler) Put(req *transport.Request) error {
	name, err := sourceName(req, access.Admin)
	if err != nil {
		return err
	}
	force, err := req.Params.Flag("force")
	if err != nil {
		return err
	}
	s, err := h.readSpec(req, name)
	if err != nil {
		return err
	}
	ctx := h.limit(req.Timeout(databaseTime), req.Grants)
	a, err := h.sources.PutIf(ctx, s, force, string(req.Header("Leat-If-Spec")))
	if err != nil {
		return h.hide(req.Grants, err)
	}
	return sendAccepted(req, a)
}

func sendAccepted(req *transport.Request, a source.Accepted) error {
	status := http.StatusCreated
	if a.Existed {
		status = http.StatusOK
	}
	req.SetHeader("Location", "/sources/"+a.Name)
	return req.SendValue(status, transport.TypeJSON, Accepted{Accepted: a})
}

// Validate answers POST /sources/validate.
func (h *Handler) Validate(req *transport.Request) (a Accepted, err error) {
	s, err := h.readSpec(req, "")
	if err == nil {
		a.Accepted, err = h.sources.Validate(req.Timeout(databaseTime), s)
	}
	return a, h.hide(req.Grants, err)
}

// Listed has the status of sources.
type Listed struct {
	OK      transport.OK    `json:"ok"`
	Sources []source.Status `json:"sources"`
}

// List answers GET /sources with the sources that the token covers.
func (h *Handler) List(req *transport.Request) (Listed, error) {
	h.node.Settle(req.Deadline(), bus.MetaShard)
	all, err := h.sources.List()
	a := Listed{Sources: []source.Status{}}
	if len(all) == 0 {
		return a, err
	}
	for _, s := range all {
		if covers(req, Readers, s.Name) == nil {
			a.Sources = append(a.Sources, s)
		}
	}
	return a, nil
}

// Get answers GET /sources/{source}.
func (h *Handler) Get(req *transport.Request) (source.Status, error) {
	name, err := sourceName(req, Readers)
	if err != nil {
		return source.Status{}, err
	}
	h.node.Settle(req.Deadline(), bus.MetaShard)
	return h.sources.Get(name)
}

// Changed answers a change of a source.
type Changed struct {
	OK       transport.OK `json:"ok"`
	Name     string       `json:"name"`
	Warnings []string     `json:"warnings"`
}

// Pause answers POST /sources/{source}/pause.
func (h *Handler) Pause(req *transport.Request) (a Changed, err error) {
	if a.Name, err = sourceName(req, access.Admin); err != nil {
		return a, err
	}
	warning, err := h.sources.Pause(req.Deadline(), a.Name)
	a.Warnings = []string{warning}
	return a, err
}

// Resume answers POST /sources/{source}/resume.
func (h *Handler) Resume(req *transport.Request) (a Changed, err error) {
	if a.Name, err = sourceName(req, access.Admin); err != nil {
		return a, err
	}
	allowLoss, err := req.Params.Flag("allow_loss")
	if err != nil {
		return a, err
	}
	a.Warnings, err = h.sources.Resume(req.Timeout(databaseTime), a.Name, allowLoss)
	a.Warnings = transport.NotNil(a.Warnings)
	return a, err
}

// Copying answers a request for a copy.
type Copying struct {
	Changed
	Topics []string `json:"topics"` // of the tables that are copied again
}

// Copy answers POST /sources/{source}/copy.
func (h *Handler) Copy(req *transport.Request) (a Copying, err error) {
	if a.Name, err = sourceName(req, access.Admin); err != nil {
		return a, err
	}
	tables, err := readTables(req)
	if err != nil {
		return a, err
	}
	a.Topics, a.Warnings, err = h.sources.Copy(req.Deadline(), a.Name, tables)
	a.Warnings = transport.NotNil(a.Warnings)
	return a, err
}

// Deleted answers a deletion.
type Deleted struct {
	OK   transport.OK `json:"ok"`
	Name string       `json:"name"`
	source.Deleted
}

// Delete answers DELETE /sources/{source} with Deleted: 200, or 202 if the deletion continues.
func (h *Handler) Delete(req *transport.Request) (err error) {
	var a Deleted
	var o source.DeleteOptions
	if a.Name, err = sourceName(req, access.Admin); err != nil {
		return err
	}
	if o.Force, err = req.Params.Flag("force"); err != nil {
		return err
	}
	if o.Abandon, err = req.Params.Flag("keep_slot"); err != nil {
		return err
	}
	if a.Deleted, err = h.sources.Delete(h.limit(req.Timeout(databaseTime), req.Grants), a.Name, o); err != nil {
		return h.hide(req.Grants, err)
	}
	if !a.Deleted.Deleted {
		return req.SendValue(http.StatusAccepted, transport.TypeJSON, a)
	}
	return req.SendValue(http.StatusOK, transport.TypeJSON, a)
}

// ListedConnections has the connections of a node.
type ListedConnections struct {
	OK          transport.OK        `json:"ok"`
	Connections []source.Connection `json:"connections"`
}

// Connections answers GET /connections with those that the token covers.
func (h *Handler) Connections(req *transport.Request) (ListedConnections, error) {
	a := ListedConnections{Connections: []source.Connection{}}
	for _, c := range h.sources.Connections() {
		if covers(req, access.Admin, c.Name) == nil {
			a.Connections = append(a.Connections, c)
		}
	}
	return a, nil
}

// ListedTables has the tables of a database.
type ListedTables struct {
	OK     transport.OK   `json:"ok"`
	Tables []source.Offer `json:"tables"`
}

// Tables answers GET /connections/{connection}/tables.
func (h *Handler) Tables(req *transport.Request) (a ListedTables, err error) {
	name, _ := req.Path("connection")
	if err := covers(req, access.Admin, name); err != nil {
		return a, err
	}
	kind, _ := req.Params.Get("kind")
	a.Tables, err = h.sources.Browse(req.Timeout(databaseTime), kind, name)
	a.Tables = transport.NotNil(a.Tables)
	return a, err
}
