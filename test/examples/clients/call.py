"""Calls each route with the generated client. Arguments: the helper's URL, and the requests as JSON."""

import importlib
import json
import re
import sys

from eigenx import Client, models
from eigenx.api.default import health

client = Client(base_url=sys.argv[1])
responses = {"health": health.sync_detailed(client=client)}
for route, fields in json.loads(sys.argv[2]).items():
    name = re.sub(r"\B([A-Z])", r"_\1", route).lower()
    responses[route] = importlib.import_module(f"eigenx.api.default.{name}").sync_detailed(
        client=client,
        body=getattr(models, f"{route}Body").from_dict(fields),
        eigenx_request=getattr(models, f"{route}EigenxRequest").TRUE,
    )
print(json.dumps({route: [one.status_code, one.parsed.to_dict()] for route, one in responses.items()}))
