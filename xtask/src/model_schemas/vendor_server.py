"""All providers on one loopback port. A request that its vendor's types or credentials reject is answered with 400."""

import json
import re
from collections.abc import Callable
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any
from urllib.parse import parse_qs, unquote

import anthropic.types.message_create_params as anthropic_params
import google.auth.jwt
import groq.types.chat.completion_create_params as groq_params
import openai.types.chat.completion_create_params as chat_params
import openai.types.responses.response_create_params as responses_params
import vendor_answers
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import rsa
from vendor_answers import Answer
from vendor_types import bedrock_faults, gemini_faults, sdk_faults, vertex_faults

KEY, TOKEN, REGION = "key-of-the-provider", "token-of-the-account", "eu-west-1"
AWS = {"accessKeyId": "AKIDEXAMPLE", "secretAccessKey": "secret/of+the-key", "sessionToken": "token-of-the-session"}
PRIVATE_KEY = rsa.generate_private_key(65537, 2048)
PEM = serialization.Encoding.PEM
# Groq's API reference has this field, and its SDK does not.
BEYOND_GROQS_SDK = "stream_options"


@dataclass
class Vendor:
    """A provider, and what its vendor expects of it."""

    kind: str
    model: str
    # The path of its `base_url`, and a pattern for the rest of a request's.
    base: str
    path: str
    # The header with the credential, and its value. Without one, the request must be signed for AWS.
    header: tuple[str, str] | None
    secret: str = KEY
    config: dict[str, Any] = field(default_factory=dict)


class Server(ThreadingHTTPServer):
    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.vendor: Vendor
        # Each gets the name of the first tool on offer.
        self.script: list[Callable[[str], Answer]] = []
        self.requests: list[str] = []
        self.tool_calls: list[Any] = []
        self.tokens_given = 0

    def service_account(self) -> str:
        key = PRIVATE_KEY.private_bytes(PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()).decode()
        account = {"project_id": "acme", "client_email": "bot@acme.example", "private_key": key}
        return json.dumps({"type": "service_account", "token_uri": f"{self.url}/token", **account})

    def token(self, raw: bytes) -> Any:
        form = parse_qs(raw.decode())
        assert form["grant_type"] == ["urn:ietf:params:oauth:grant-type:jwt-bearer"]
        public = PRIVATE_KEY.public_key().public_bytes(PEM, serialization.PublicFormat.SubjectPublicKeyInfo)
        claims = google.auth.jwt.decode(form["assertion"][0], certs=public, audience=f"{self.url}/token")
        assert (claims["iss"], claims["scope"]) == (
            "bot@acme.example",
            "https://www.googleapis.com/auth/cloud-platform",
        )
        self.tokens_given += 1
        return {"access_token": TOKEN, "expires_in": 3599, "token_type": "Bearer"}

    def is_signed(self, path: str, headers: Any, raw: bytes) -> bool:
        found = re.fullmatch(r"AWS4-HMAC-SHA256 .*, SignedHeaders=(.*), Signature=(.*)", headers["authorization"])
        if not found or headers["x-amz-security-token"] != AWS["sessionToken"]:
            return False
        request = AWSRequest("POST", self.url + path, {name: headers[name] for name in found[1].split(";")}, raw)
        request.context["timestamp"] = headers["x-amz-date"]
        signer = SigV4Auth(Credentials(*AWS.values()), "bedrock", REGION)
        return bool(
            found[2] == signer.signature(signer.string_to_sign(request, signer.canonical_request(request)), request)
        )

    def model(self, path: str, headers: Any, raw: bytes) -> tuple[str, bytes]:
        vendor, body = self.vendor, json.loads(raw)
        assert re.fullmatch(re.escape(vendor.base) + vendor.path, path), f"the path is {path}"
        is_known = (
            headers[vendor.header[0]] == vendor.header[1] if vendor.header else self.is_signed(path, headers, raw)
        )
        assert is_known, "the credential is wrong"
        self.requests.append(json.dumps(body))
        offered = re.search(r'"name": "([^"]+)"', json.dumps(body.get("tools") or body.get("toolConfig")))
        answer = self.script.pop(0)(offered[1] if offered else "")
        stream = body.get("stream", "stream" in path.lower())
        content_type = "text/event-stream" if stream else "application/json"
        if "/responses" in path:
            faults, data = (
                sdk_faults(responses_params.ResponseCreateParams, body),
                vendor_answers.responses(answer, stream),
            )
        elif "/messages" in path:
            assert headers["anthropic-version"] == "2023-06-01"
            faults, data = (
                sdk_faults(anthropic_params.MessageCreateParams, body),
                vendor_answers.messages(answer, stream),
            )
        elif vendor.kind == "bedrock":
            shape = "ConverseStreamRequest" if stream else "ConverseRequest"
            faults = bedrock_faults(shape, {"modelId": unquote(path.split("/")[2]), **body})
            data = vendor_answers.converse(answer, stream)
            content_type = "application/vnd.amazon.eventstream" if stream else content_type
        elif vendor.kind in ("google", "vertex"):
            assert not offered or re.match("[A-Za-z_]", offered[1]), "a name must start with a letter or `_`"
            faults = gemini_faults(body) + (vertex_faults(body) if vendor.kind == "vertex" else [])
            data = vendor_answers.gemini(answer, stream)
        elif vendor.kind == "groq":
            body.pop(BEYOND_GROQS_SDK, None)
            faults = sdk_faults(groq_params.CompletionCreateParams, body)
            data = vendor_answers.chat_completions(answer, stream, "reasoning")
        else:
            faults = sdk_faults(chat_params.CompletionCreateParams, body)
            data = vendor_answers.chat_completions(answer, stream, "")
        assert not faults, "; ".join(faults)
        return content_type, data


class Handler(BaseHTTPRequestHandler):
    server: Server

    def do_POST(self) -> None:
        raw = self.rfile.read(int(self.headers["content-length"]))
        status, content_type = 200, "application/json"
        try:
            if self.path == "/token":
                data = json.dumps(self.server.token(raw)).encode()
            elif self.path == "/tool":
                self.server.tool_calls.append(json.loads(raw))
                data = b'{"found": true}'
            else:
                content_type, data = self.server.model(self.path, self.headers, raw)
        except (AssertionError, ValueError) as error:
            status, data = 400, json.dumps({"error": {"message": repr(error)}}).encode()
        self.send_response(status)
        self.send_header("content-type", content_type)
        self.send_header("content-length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)

    def log_message(self, format: str, *args: Any) -> None:
        pass
