"""Keys and secrets from the helper's HTTP API, with Python's standard library alone."""

import hashlib
import hmac
import http.client
import json
import os
import socket
import sys

POD_SOCKET = "/run/eigenx/eigenx.sock"
TIMEOUT_SECONDS = 60  # The first request waits for remote attestation.


class HelperError(Exception):
    def __init__(self, problem: dict):
        super().__init__(f"{problem['code']}: {problem['message']}")
        self.code: str = problem["code"]


def connect() -> http.client.HTTPConnection:
    """To the simulator's or the pod's socket, else to the guest image's loopback port."""
    connection = http.client.HTTPConnection("127.0.0.1", 8010, timeout=TIMEOUT_SECONDS)
    path = os.environ.get("EIGENX_SIMULATOR_ENDPOINT")
    if path or os.path.isdir(os.path.dirname(POD_SOCKET)):
        connection.sock = socket.socket(socket.AF_UNIX)
        connection.sock.settimeout(TIMEOUT_SECONDS)
        connection.sock.connect(path or POD_SOCKET)
    return connection


def call(route: str, **fields) -> dict:
    connection = connect()
    try:
        headers = {"eigenx-request": "true", "content-type": "application/json"}
        connection.request("POST", f"/{route}", json.dumps(fields).encode(), headers)
        response = connection.getresponse()
        body = json.load(response)
    finally:
        connection.close()
    if response.status != 200:
        raise HelperError(body)
    return body


def mnemonic() -> str:
    """The wallet: eth_account's Account.from_mnemonic() of it has the first address of GetAddresses."""
    return call("GetMnemonic")["mnemonic"]


def tls_key(domain: str) -> str:
    """A P-256 private key in PEM, the same in every pod."""
    return call("GetTlsKey", domain=domain)["privateKey"]


def storage_key(name: str) -> bytes:
    """32 bytes, for example for AES-256-GCM."""
    return bytes.fromhex(call("GetStorageKey", name=name)["key"])


def main(message: str) -> None:
    address = call("GetAddresses", count=1)["evm"][0]["address"]
    key = bytes.fromhex(call("GetKey", path="receipts", algorithm="raw")["privateKey"])
    token = call("GetSecret", name="API_TOKEN")["value"]
    print(f"address {address}")
    print(f"receipt {hmac.new(key, message.encode(), hashlib.sha256).hexdigest()}")
    print(f"API_TOKEN has {len(token)} characters")


if __name__ == "__main__":
    try:
        main(sys.argv[1] if len(sys.argv) > 1 else "hello")
    except (HelperError, OSError) as error:
        sys.exit(f"the helper failed: {error}")
