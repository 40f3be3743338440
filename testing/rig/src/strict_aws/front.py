"""Runs moto behind a front that enforces AWS's own rules, in one process. It takes `-H` and `-p` as `moto_server` does.

`GET /moto-api/count?outcome=PATTERNS&call=PATTERNS` gives a number of calls, such as that of `throttled` and `route53:*`.
"""

import argparse
import io
import json
import os
import threading
import warnings
from collections import Counter
from collections.abc import Iterable
from wsgiref.types import StartResponse, WSGIEnvironment

from aws_call import Call, identify
from aws_rules import Throttle, matches, refusal_of
from moto.moto_server.werkzeug_app import (
    BackendRequest,
    DomainDispatcherApplication,
    MotoRequestHandler,
    create_backend_app,
)
from werkzeug.serving import run_simple
from werkzeug.wrappers import Response


class Front:
    def __init__(self, throttle: Throttle | None):
        self.moto = DomainDispatcherApplication(create_backend_app)
        self.throttle = throttle
        self.lock = threading.Lock()
        self.counts: Counter[tuple[str, str]] = Counter()

    def __call__(self, environ: WSGIEnvironment, start_response: StartResponse) -> Iterable[bytes]:
        request = BackendRequest(environ.copy())
        # Reading the body uses it up.
        environ["wsgi.input"] = io.BytesIO(request.get_data())
        answer = self.moto
        if request.path == "/moto-api/count":
            answer = Response(str(self.count(request.args.get("outcome", "*"), request.args.get("call", "*"))))
        elif call := identify(request):
            answer = self.answer(call, environ, is_observer(request))
        elif "Authorization" in request.headers and not is_observer(request):
            self.record("unknown", request.path)
        body: Iterable[bytes] = answer(environ, start_response)
        return body

    def answer(self, call: Call, environ: WSGIEnvironment, is_observer: bool) -> Response:
        refusal = refusal_of(call)
        if not refusal and self.throttle and not is_observer:
            refusal = self.throttle.refusal_of(call)
        if not is_observer:
            self.record(refusal.outcome if refusal else "passed", call.name)
        if refusal:
            print(f"{call.name} is refused: {refusal.message}", flush=True)
            return call.refuse(refusal)
        response = self.forward(call, environ)
        if call.service == "ssm" and call.parameters.get("WithDecryption") and not is_observer:
            self.record("decrypted", call.name, encrypted_parameters(response))
        return response

    def forward(self, call: Call, environ: WSGIEnvironment) -> Response:
        """A list that moto lacks is empty, as in an account that does not use the service."""
        host = self.moto.infer_service_region_host(environ, environ["PATH_INFO"])
        # moto takes these two for S3, and would list each ordinary bucket as a directory bucket too.
        has_service = self.moto.get_backend_for_host(host) and call.service not in ("s3express", "s3files")
        if is_list(call) and not has_service:
            return call.response({})
        try:
            response = Response.from_app(self.moto, environ, buffered=True)
        except NotImplementedError:
            if is_list(call):
                return call.response({})
            raise
        has_no_route = response.status_code in (404, 405) and response.get_data().startswith(b"<!doctype html>")
        return call.response({}) if has_no_route and is_list(call) else response

    def record(self, outcome: str, name: str, number: int = 1) -> None:
        with self.lock:
            self.counts[outcome, name] += number

    def count(self, outcomes: str, calls: str) -> int:
        with self.lock:
            return sum(number for (outcome, name), number in self.counts.items() if matches(outcome, outcomes) and matches(name, calls))


def is_observer(request: BackendRequest) -> bool:
    """The tests' own clients fill and list an account. They are neither counted nor throttled."""
    agent = request.headers.get("User-Agent", "")
    return not agent or agent.startswith("Boto3/")


def is_list(call: Call) -> bool:
    output = call.operation.output_shape
    return call.is_read and output is not None and any(member.type_name == "list" for member in output.members.values())


def encrypted_parameters(response: Response) -> int:
    result = json.loads(response.get_data())
    parameters = [result["Parameter"]] if "Parameter" in result else result.get("Parameters", [])
    return sum(parameter["Type"] == "SecureString" for parameter in parameters)


def main() -> None:
    parser = argparse.ArgumentParser("moto_server", description=__doc__)
    parser.add_argument("-H", "--host", default="127.0.0.1")
    parser.add_argument("-p", "--port", type=int, required=True)
    parser.add_argument("--throttle", action="store_true", help="enforce the rate limits too")
    options = parser.parse_args()
    # moto sends some requests to itself.
    os.environ["MOTO_PORT"] = str(options.port)
    # No model has the errors that all services share.
    warnings.filterwarnings("ignore", ".*does not match an error shape")
    front = Front(Throttle() if options.throttle else None)
    run_simple(options.host, options.port, front, threaded=True, request_handler=MotoRequestHandler)


if __name__ == "__main__":
    main()
