"""Reads from your cluster with TiKV's official client, tikv-client 0.0.4. It needs Python 3.11."""

import asyncio
import os
import sys

from tikv_client import RawClient  # type: ignore

asyncio.set_event_loop(asyncio.new_event_loop())
client = RawClient.connect(sys.argv[1:])
print(client.get(b"greeting"), flush=True)

# The client's threads can crash Python while it shuts down.
os._exit(0)
