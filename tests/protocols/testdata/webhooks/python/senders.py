"""Sends webhooks and CloudEvents with their official libraries. The arguments are a node's URL and the hook's secret."""

import json
import sys
import urllib.error
import urllib.request
from collections.abc import Mapping
from datetime import UTC, datetime, timedelta
from email.message import Message

from cloudevents.core.bindings.http import to_binary_event, to_structured_event
from cloudevents.core.v1.event import CloudEvent
from standardwebhooks.webhooks import Webhook

URL, SECRET = sys.argv[1:]
SIGNER = Webhook(SECRET)
OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}))  # it fails if a POST is redirected


def post(path: str, headers: Mapping[str, str], body: bytes) -> tuple[int, Message, bytes]:
    try:
        with OPENER.open(urllib.request.Request(URL + path, body, dict(headers)), timeout=60) as response:
            return response.status, response.headers, response.read()
    except urllib.error.HTTPError as refusal:
        return refusal.code, refusal.headers, refusal.read()


def signed(delivery: str, body: bytes, signer: Webhook = SIGNER, age: timedelta = timedelta()) -> dict[str, str]:
    sent = datetime.now(UTC) - age
    return {
        "webhook-id": delivery,
        "webhook-timestamp": str(int(sent.timestamp())),
        "webhook-signature": signer.sign(delivery, sent, body),
    }


def deliver(what: str, topic: str, headers: Mapping[str, str], body: bytes) -> None:
    status, _, answer = post("/hooks/" + topic, headers, body)
    print(what, status, json.loads(answer).get("error", answer.decode()))


def event(number: int) -> CloudEvent:
    attributes = {
        "specversion": "1.0",
        "id": f"e{number}",
        "source": "/shop",
        "type": "order.paid",
        "subject": 'Zoë "100%"',
        "time": datetime(2026, 1, 5, 12, tzinfo=UTC),
        "datacontenttype": "application/json",
    }
    return CloudEvent(attributes, {"order": number})


def send_webhooks() -> None:
    body = '{"type":"contact.created","name":"Zoë"}'.encode()
    deliver("first", "signed", signed("m1", body), body)
    deliver("again", "signed", signed("m1", body), body)
    deliver("old", "signed", signed("m2", body, age=timedelta(minutes=6)), body)
    deliver("forged", "signed", signed("m3", body, Webhook("whsec_b3RoZXIgc2VjcmV0IG9mIDI0IGJ5dGVz")), body)
    challenge = "0njH7N3kV5eXPB+/eh+eoA2Ahvz2JgNp0iC/BLOl6yM="
    status, headers, _ = post("/hooks/signed", {"webhook-challenge": challenge}, b"")
    SIGNER.verify_endpoint_verification_response(challenge, headers["webhook-challenge-response"])
    print("challenge", status)


def send_events() -> None:
    binary, structured = to_binary_event(event(1)), to_structured_event(event(2))
    deliver("binary", "events", binary.headers | signed("m1", binary.body), binary.body)
    deliver("structured", "events", structured.headers | signed("m2", structured.body), structured.body)
    for topic, numbers in ("events", (1, 2, 3)), ("ordered", range(200)):
        batch = b"[" + b",".join(to_structured_event(event(number)).body for number in numbers) + b"]"
        deliver("batch", topic, {"content-type": "application/cloudevents-batch+json"} | signed("m3", batch), batch)
    for message in to_structured_event(event(1)), to_binary_event(event(4)):
        headers = message.headers | {"Authorization": "Bearer root"}
        status, _, answer = post("/broker/topics/events/produce-ndjson?envelope=cloudevents", headers, message.body)
        print("produce", status, json.loads(answer)["duplicate"])


send_webhooks()
send_events()
