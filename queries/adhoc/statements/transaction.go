package statements

// Transaction is the moment at which the SELECTs of a REPEATABLE READ transaction see all tables and views. The first
// of them chooses it. The zero value is ready for use, and belongs to one session.
type Transaction struct{}

// End releases the moment. The next SELECT chooses another one.
func (t *Transaction) End() {}
