"""Reads an HTTP request as a call of an AWS operation, with the routers and parsers that moto derives from botocore's models."""

import re
from dataclasses import dataclass
from typing import Any

from botocore.exceptions import UnknownServiceError
from moto.core.exceptions import ServiceException
from moto.core.model import OperationModel
from moto.core.parse import PROTOCOL_PARSERS
from moto.core.request import Request, determine_request_protocol
from moto.core.routing import get_service_router
from moto.core.serialize import get_serializer_class
from moto.iam.models import get_account_id_from, iam_backends
from werkzeug.exceptions import NotFound
from werkzeug.wrappers import Response

SIGNATURE = re.compile(r"Credential=(?P<key>[^/]+)/\d+/(?P<region>[^/]*)/(?P<service>[^/]+)/")
READS = ("BatchGet", "Describe", "Get", "Head", "List", "Lookup", "Search")

# The models of the services whose name in a signature is not that of their only model.
MODELS = {
    "access-analyzer": ["accessanalyzer"],
    "aoss": ["opensearchserverless"],
    "apigateway": ["apigatewayv2", "apigateway"],
    "bedrock": ["bedrock", "bedrock-agent"],
    "bedrock-agentcore": ["bedrock-agentcore-control"],
    "elasticfilesystem": ["efs"],
    "elasticloadbalancing": ["elbv2", "elb"],
    "elasticmapreduce": ["emr"],
    "es": ["opensearch", "es"],
    "monitoring": ["cloudwatch"],
    # S3's own routes match any path.
    "s3": ["s3control", "s3"],
    "s3express": ["s3control", "s3"],
    "ses": ["sesv2", "ses"],
    "sso": ["sso-admin"],
    "states": ["stepfunctions"],
    "tagging": ["resourcegroupstaggingapi"],
}


@dataclass(frozen=True)
class Refusal:
    outcome: str
    """The word under which it is counted."""
    status: int
    code: str
    message: str


@dataclass(frozen=True)
class Call:
    account: str
    role: str
    """The name of the role that the caller has assumed, if any."""
    region: str
    service: str
    """The name in the signature, such as `monitoring`."""
    operation: OperationModel
    protocol: str
    parameters: dict[str, Any]

    @property
    def name(self) -> str:
        return f"{self.service}:{self.operation.name}"

    @property
    def is_read(self) -> bool:
        return bool(self.operation.name.startswith(READS))

    def response(self, result: object) -> Response:
        """Writes a result or an error in the caller's protocol."""
        serializer = get_serializer_class(self.operation.service_model.service_name, self.protocol)
        written = serializer(self.operation).serialize(result)
        return Response(written["body"], written["status_code"], written["headers"])

    def refuse(self, refusal: Refusal) -> Response:
        response = self.response(ServiceException(refusal.code, refusal.message))
        response.status_code = refusal.status
        return response


def identify(request: Request) -> Call | None:
    """Returns `None` for a request that is not signed, or that no model describes."""
    signature = SIGNATURE.search(request.headers.get("Authorization", ""))
    if not signature:
        return None
    key, region, service = signature.groups()
    for model in MODELS.get(service, [service]):
        try:
            operation, labels = get_service_router(model).match(request)
        except NotFound, NotImplementedError, UnknownServiceError:
            continue
        # Both kinds of load balancers have operations of the same names, and both lists of buckets have the same route.
        if service == "elasticloadbalancing" and request.values.get("Version") != operation.metadata["apiVersion"]:
            continue
        if service == "s3express" and operation.name == "ListBuckets":
            operation = operation.service_model.operation_model("ListDirectoryBuckets")
        protocol = determine_request_protocol(operation.service_model, request)
        parts = {
            "method": request.method,
            "values": request.values,
            "headers": request.headers,
            "body": request.get_data(),
            "url_path": request.path,
            "url_params": labels,
        }
        account = get_account_id_from(key)
        role = getattr(iam_backends[account]["aws"].access_keys.get(key), "role_arn", None) or ""
        parameters = PROTOCOL_PARSERS[protocol](operation).parse(parts)
        return Call(account, role.rpartition("/")[2], region, service, operation, protocol, parameters)
    return None
