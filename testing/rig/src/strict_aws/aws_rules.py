"""What AWS refuses and moto accepts."""

import functools
import math
import threading
import time
from collections.abc import Iterator
from dataclasses import dataclass
from fnmatch import fnmatchcase
from typing import Any

import botocore.session
from aws_call import Call, Refusal
from moto.core.model import Shape

READ_ONLY_ROLE = "read-only"

# Only an organisation's management account and its delegates may call these.
FOR_MANAGEMENT = "organizations:* observabilityadmin:*ForOrganization"
FOR_MEMBERS = "organizations:DescribeOrganization organizations:DescribeEffectivePolicy organizations:*Handshake*"
# These fail until somebody turns Security Hub on in the region.
OF_SECURITY_HUB = "securityhub:DescribeHub securityhub:GetEnabledStandards securityhub:GetInsights"
# botocore does not list these.
DIRECTORY_BUCKET_REGIONS = ["ap-northeast-1", "ap-south-1", "eu-north-1", "eu-west-1", "us-east-1", "us-east-2", "us-west-2"]


@dataclass(frozen=True)
class Limit:
    """A bucket of tokens for each account, region and operation."""

    calls: str
    rate: int
    """Requests a second."""
    burst: int = 0
    """The size of the bucket, if that exceeds the rate."""
    is_shared: bool = False
    """All the operations draw from one bucket."""


# The default quotas of an account. The first that matches applies.
LIMITS = [
    Limit("ec2:Describe* ec2:Get* ec2:List* ec2:Search*", 20, burst=100),
    Limit("ec2:*", 5, burst=50),
    Limit("lambda:GetFunction", 100),
    Limit("lambda:GetPolicy", 15),
    Limit("lambda:*", 15, is_shared=True),
    Limit("logs:CreateLogGroup logs:DeleteLogGroup logs:DescribeLogGroups", 10),
    Limit("logs:ListTags* logs:*agResource logs:*RetentionPolicy logs:*MetricFilter* logs:*SubscriptionFilter*", 5),
    Limit("monitoring:PutMetricAlarm", 3),
    # Every request to Route 53 is signed for one region. Newer documents allow ten a second, and a burst of 50.
    Limit("route53:*", 5, is_shared=True),
    Limit("ssm:GetParameter ssm:GetParameters ssm:GetParametersByPath", 40, is_shared=True),
    Limit("ssm:PutParameter", 3),
]


def matches(name: str, patterns: str) -> bool:
    return any(fnmatchcase(name, pattern) for pattern in patterns.split())


def refusal_of(call: Call) -> Refusal | None:
    """Why AWS would refuse a call of an ordinary member account, at any rate."""
    regions = DIRECTORY_BUCKET_REGIONS if call.service == "s3express" else regions_of(call.operation.service_model.service_name)
    if regions and call.region not in regions:
        # A real client fails earlier, when it looks up the name.
        host = "s3express-control" if call.service == "s3express" else call.service
        return Refusal("absent", 400, "UnknownEndpoint", f"lookup {host}.{call.region}.amazonaws.com: no such host")
    if call.role == READ_ONLY_ROLE and (not call.is_read or call.name == "secretsmanager:GetSecretValue"):
        return denial(call, "read-only", f"The role {READ_ONLY_ROLE} is not authorized to perform: {call.name}")
    if matches(call.name, FOR_MANAGEMENT) and not matches(call.name, FOR_MEMBERS):
        return denial(call, "denied", f"A member account is not authorized to perform: {call.name}")
    if matches(call.name, OF_SECURITY_HUB) and not has_security_hub(call):
        return Refusal("denied", 401, "InvalidAccessException", f"Account {call.account} is not subscribed to AWS Security Hub")
    shape = call.operation.input_shape
    if shape and (problems := list(out_of_range(shape, call.parameters, call.operation.name))):
        codes = {"ec2": "InvalidParameterValue", "query": "ValidationError", "rest-xml": "InvalidArgument"}
        return Refusal("invalid", 400, codes.get(call.protocol, "ValidationException"), "; ".join(problems))
    return None


def denial(call: Call, outcome: str, message: str) -> Refusal:
    codes = {"ec2": "UnauthorizedOperation", "query": "AccessDenied", "rest-xml": "AccessDenied"}
    return Refusal(outcome, 400 if call.protocol == "json" else 403, codes.get(call.protocol, "AccessDeniedException"), message)


@functools.cache
def regions_of(model: str) -> list[str]:
    """Empty for a global service, and for one whose regions botocore does not list."""
    return list(session().get_available_regions(model))


@functools.cache
def session() -> botocore.session.Session:
    return botocore.session.get_session()


def has_security_hub(call: Call) -> bool:
    # Importing a service of moto is slow, and few tests need this one.
    from moto.securityhub.models import securityhub_backends

    return bool(securityhub_backends[call.account][call.region].enabled)


def out_of_range(shape: Shape, value: Any, path: str) -> Iterator[str]:
    """Checks each number and length in a value. No length is too short, since some of moto's own ids are."""
    least, most = shape.metadata.get("min", -math.inf), shape.metadata.get("max", math.inf)
    match shape.type_name, value:
        case "integer" | "long" | "float" | "double", int() | float() if not least <= value <= most:
            yield f"{path} is {value}, and must be between {least} and {most}"
        case "string" | "list" | "map", str() | list() | dict() if len(value) > most:
            yield f"{path} has the length {len(value)}, and may have at most {most}"
        case "list", list():
            for index, item in enumerate(value):
                yield from out_of_range(shape.member, item, f"{path}.{index}")
        case "map", dict():
            for key, item in value.items():
                yield from out_of_range(shape.key, key, f"a key of {path}")
                yield from out_of_range(shape.value, item, f"{path}.{key}")
        case "structure", dict():
            for name in value.keys() & shape.members.keys():
                yield from out_of_range(shape.members[name], value[name], f"{path}.{name}")


class Throttle:
    """Enforces `LIMITS`."""

    def __init__(self) -> None:
        self.lock = threading.Lock()
        self.full_at: dict[tuple[str, str, str], float] = {}
        """When each bucket will have all its tokens again."""

    def refusal_of(self, call: Call) -> Refusal | None:
        limit = next((limit for limit in LIMITS if matches(call.name, limit.calls)), None)
        if not limit or self.take(limit, (call.account, call.region, limit.calls if limit.is_shared else call.name)):
            return None
        status, code = {
            "ec2": (503, "RequestLimitExceeded"),
            "query": (400, "Throttling"),
            "rest-json": (429, "TooManyRequestsException"),
            "rest-xml": (400, "Throttling"),
        }.get(call.protocol, (400, "ThrottlingException"))
        return Refusal("throttled", status, code, "Rate exceeded")

    def take(self, limit: Limit, bucket: tuple[str, str, str]) -> bool:
        with self.lock:
            now = time.monotonic()
            full_at = max(self.full_at.get(bucket, now), now) + 1 / limit.rate
            if (full_at - now) * limit.rate > max(limit.burst, limit.rate):
                return False
            self.full_at[bucket] = full_at
            return True
