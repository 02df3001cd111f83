import sys

from pgcli.completion_refresher import CompletionRefresher
from pgcli.pgcompleter import PGCompleter
from pgcli.pgexecute import PGExecute
from prompt_toolkit.document import Document

# These are the steps by which pgcli fills its completer in the background.
executor, completer = PGExecute(dsn=sys.argv[1]), PGCompleter()
for refresh in CompletionRefresher.refreshers.values():
    refresh(completer, executor)

for typed in ["SELECT * FROM tot", "SELECT * FROM shop.vis", "SELECT * FROM orders o WHERE o.am"]:
    print(typed, "->", completer.get_completions(Document(typed), None)[0].text)
print(executor.view_definition("paid").split()[:6])
