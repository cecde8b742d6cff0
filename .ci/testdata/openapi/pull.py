"""Holds what two generated clients pull against the shipped client and the quota, and moves files with one.

Usage: pull.py SERVER EXAMPLE RESERVES_FROM_TYPESCRIPT
"""

import json
import math
import sys
from io import BytesIO
from pathlib import Path
from urllib.parse import parse_qsl, urlsplit

from generated import Client
from generated.api.default import backup, formula, metrics, restore, trace, watch
from generated.models import CoefficientList, Restored
from generated.types import File
from oomfleet import Fleet

POWERS = {"BL": 1, "BL2": 2, "BL3": 3}

server, example, from_typescript = sys.argv[1:]
given = dict(parse_qsl(urlsplit(example).query))
client = Client(server, httpx_args={"trust_env": False})
answer = formula.sync(client=client, env=[], **given)
assert isinstance(answer, CoefficientList), answer

fleet = Fleet(server)
shipped = fleet.formula(**given)
for text, in_typescript in json.loads(Path(from_typescript).read_text()).items():
    length = int(text)
    [piece] = [p for p in answer.coefficients if p.domain.seq_len[0] <= length <= p.domain.seq_len[1]]
    in_python = math.ceil(sum(term.value * length ** POWERS.get(term.name, 0) for term in piece.terms))
    quota = fleet.quota(length, **given)["reserve_bytes"]
    print(f"length {length}: TypeScript {in_typescript}, Python {in_python}, quota {quota}")
    assert in_typescript == in_python == shipped.bytes(length) >= quota

assert "event: coefficients" in watch.sync(client=client, since="0", follow=False)
assert "oomfleet_" in metrics.sync(client=client)

digest = fleet.traces()["traces"][0]["ref"]["digest"]
assert trace.sync(digest, client=client) == fleet.trace(digest)

saved = File(BytesIO(backup.sync(client=client)))
restored = restore.sync(client=client, body=saved, force=True)
assert isinstance(restored, Restored), restored
print(f"downloaded a trace and a backup, and restored {restored.cells} cells")
