"""Lists an emulated AWS account through the SDK. Names stand in for random ids, so that two accounts can be compared."""

import functools
import json
import urllib.parse
import urllib.request
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

import boto3
import jmespath

# The second has no WorkMail, Clean Rooms, AppFlow or directory buckets.
REGIONS = ("us-east-1", "ap-northeast-3")
# Every region lists the same objects of these types.
GLOBAL = ("Iam::", "Route53::", "S3::")


@dataclass
class Object:
    kind: str
    """Its type in Formwork, after `TFAWS::`."""
    region: str
    """The region that has listed it."""
    ids: list[str]
    """The texts that identify it among the objects of its type."""
    values: Any


@dataclass
class Kind:
    """How to list a type. `path` leads to the items in the answer, and `fields` begins with an item's id."""

    name: str
    call: str
    path: str
    fields: str
    parent: str = ""
    """The parent's type, and the parameter that takes its id."""


RULE = "SecurityGroupRuleId, GroupId, IpProtocol, CidrIpv4, ReferencedGroupInfo.GroupId"
KINDS = [
    Kind("Vpc::Vpc", "ec2 describe_vpcs", "Vpcs[?!IsDefault]", "VpcId, CidrBlock, Tags"),
    Kind("Subnet::Subnet", "ec2 describe_subnets", "Subnets[?!DefaultForAz]", "SubnetId, VpcId, CidrBlock, AvailabilityZone, Tags"),
    Kind("Internet::Gateway", "ec2 describe_internet_gateways", "InternetGateways", "InternetGatewayId, Attachments, Tags"),
    Kind("Route::Table", "ec2 describe_route_tables", "RouteTables[?!(Associations[?Main])]", "RouteTableId, VpcId, Tags"),
    Kind(
        "Route::Route",
        "ec2 describe_route_tables",
        "RouteTables[0].Routes[?GatewayId != 'local']",
        "DestinationCidrBlock, GatewayId",
        parent="Route::Table RouteTableIds",
    ),
    Kind(
        "Route::TableAssociation",
        "ec2 describe_route_tables",
        "RouteTables[].Associations[] | [?!Main]",
        "SubnetId, RouteTableId",
    ),
    Kind("Eip::Eip", "ec2 describe_addresses", "Addresses", "AllocationId, Domain, Tags"),
    Kind(
        "Security::Group",
        "ec2 describe_security_groups",
        "SecurityGroups[?GroupName != 'default']",
        "GroupId, GroupName, Description, VpcId, Tags",
    ),
    Kind(
        "Vpc::SecurityGroupIngressRule",
        "ec2 describe_security_group_rules",
        "SecurityGroupRules[?!IsEgress]",
        f"{RULE}, FromPort, ToPort",
        parent="Security::Group group-id",
    ),
    Kind(
        "Vpc::SecurityGroupEgressRule",
        "ec2 describe_security_group_rules",
        "SecurityGroupRules[?IsEgress]",
        RULE,
        parent="Security::Group group-id",
    ),
    Kind(
        "Db::SubnetGroup",
        "rds describe_db_subnet_groups",
        "DBSubnetGroups",
        "DBSubnetGroupName, DBSubnetGroupDescription, Subnets[].SubnetIdentifier",
    ),
    Kind("S3::Bucket", "s3 list_buckets", "Buckets", "Name"),
    Kind("S3::BucketVersioning", "s3 get_bucket_versioning", "[@]", "'', Status", parent="S3::Bucket Bucket"),
    Kind("S3::BucketPolicy", "s3 get_bucket_policy", "[@]", "'', Policy", parent="S3::Bucket Bucket"),
    Kind(
        "S3::BucketPublicAccessBlock",
        "s3 get_public_access_block",
        "[@]",
        "'', PublicAccessBlockConfiguration",
        parent="S3::Bucket Bucket",
    ),
    Kind("Dynamodb::Table", "dynamodb list_tables", "TableNames", "@"),
    Kind("Ecr::Repository", "ecr describe_repositories", "repositories", "repositoryName, imageTagMutability"),
    Kind("Iam::Role", "iam list_roles", "Roles", "RoleName, Path, AssumeRolePolicyDocument"),
    Kind("Iam::RolePolicy", "iam list_role_policies", "PolicyNames", "@", parent="Iam::Role RoleName"),
    Kind("Iam::Policy", "iam list_policies", "Policies", "Arn"),
    Kind("Iam::RolePolicyAttachment", "iam list_attached_role_policies", "AttachedPolicies", "PolicyArn", parent="Iam::Role RoleName"),
    Kind("Iam::User", "iam list_users", "Users", "UserName, Path"),
    Kind("Iam::UserPolicyAttachment", "iam list_attached_user_policies", "AttachedPolicies", "PolicyArn", parent="Iam::User UserName"),
    Kind("Iam::Group", "iam list_groups", "Groups", "GroupName"),
    Kind("Iam::InstanceProfile", "iam list_instance_profiles", "InstanceProfiles", "InstanceProfileName"),
    Kind("Kms::Alias", "kms list_aliases", "Aliases[?!starts_with(AliasName, 'alias/aws/')]", "AliasName, TargetKeyId"),
    Kind("Kms::Key", "kms list_keys", "Keys", "KeyId"),
    Kind("Secretsmanager::Secret", "secretsmanager list_secrets", "SecretList", "Name, KmsKeyId, Tags"),
    Kind("Ssm::Parameter", "ssm describe_parameters", "Parameters", "Name, Type"),
    Kind("Cloudwatch::LogGroup", "logs describe_log_groups", "logGroups", "logGroupName, retentionInDays"),
    Kind("Sns::Topic", "sns list_topics", "Topics", "TopicArn"),
    Kind(
        "Cloudwatch::MetricAlarm",
        "cloudwatch describe_alarms",
        "MetricAlarms",
        "AlarmName, MetricName, Period, Threshold, ComparisonOperator, AlarmActions",
    ),
    Kind("Cloudwatch::EventRule", "events list_rules", "Rules", "Name, ScheduleExpression, State"),
    Kind("Cloudwatch::EventTarget", "events list_targets_by_rule", "Targets", "Id, Arn", parent="Cloudwatch::EventRule Rule"),
    Kind("Route53::Zone", "route53 list_hosted_zones", "HostedZones", "Id, Name, Config.Comment"),
    Kind(
        "Route53::Record",
        "route53 list_resource_record_sets",
        "ResourceRecordSets[?Type != 'NS' && Type != 'SOA']",
        "Name, Type, TTL, ResourceRecords",
        parent="Route53::Zone HostedZoneId",
    ),
    Kind("Lambda::Function", "lambda list_functions", "Functions", "FunctionName, Role, Runtime, Handler, CodeSha256"),
]


def canonical(value: Any) -> Any:
    """Parses the documents in a value, and sorts its lists."""
    if isinstance(value, str) and value.startswith("{"):
        return canonical(json.loads(value))
    if isinstance(value, dict):
        return {key: canonical(value[key]) for key in sorted(value)}
    if isinstance(value, list):
        return sorted(map(canonical, value), key=json.dumps)
    return value


class Account:
    def __init__(self, url: str, key: str = "test", region: str = REGIONS[0]):
        """The emulator takes the account from the access key."""
        self.url, self.key, self.region = url, key, region
        # For S3 Control the provider puts the account id before the host, and that name must not be looked up.
        self.variables = {
            "AWS_ENDPOINT_URL": url,
            "HTTP_PROXY": url,
            "AWS_ACCESS_KEY_ID": key,
            "AWS_SECRET_ACCESS_KEY": "test",
        }
        session = boto3.Session(key, "test", region_name=region)
        self.client = functools.cache(lambda service: session.client(service, endpoint_url=url))

    @functools.cached_property
    def regions(self) -> list[Account]:
        """The same account, with clients of each of `REGIONS`."""
        return [self if region == self.region else Account(self.url, self.key, region) for region in REGIONS]

    def assume(self, role: str) -> Account:
        """Takes the ARN of a role, which need not exist."""
        session = self.client("sts").assume_role(RoleArn=role, RoleSessionName="journey")
        return Account(self.url, session["Credentials"]["AccessKeyId"])

    def count(self, outcome: str, call: str = "*") -> int:
        """Asks the emulator's front for a number of calls so far. Those of this SDK are left out."""
        query = urllib.parse.urlencode({"outcome": outcome, "call": call})
        with urllib.request.urlopen(f"{self.url}/moto-api/count?{query}") as response:
            return int(response.read())

    def objects(self) -> list[Object]:
        """All objects of `KINDS`, apart from those that AWS itself creates."""
        return [item for region in self.regions for item in region.objects_of_region()]

    def objects_of_region(self) -> list[Object]:
        found: list[Object] = []
        for kind in KINDS:
            if kind.name.startswith(GLOBAL) and self.region != REGIONS[0]:
                continue
            if not kind.parent:
                found.extend(self.items(kind, [], {}))
                continue
            parent_kind, parameter = kind.parent.split()
            for parent in [other.ids[0] for other in found if other.kind == parent_kind]:
                found.extend(self.items(kind, [parent], selection(parameter, parent)))
        return [item for item in found if not (item.kind == "Kms::Key" and item.values[0] == "Default key")]

    def items(self, kind: Kind, parents: list[str], parameters: dict[str, Any]) -> Iterator[Object]:
        service, method = kind.call.split()
        answer = getattr(self.client(service), method)(**parameters)
        for own, *values in jmespath.search(f"{kind.path} | [*].[{kind.fields}]", answer):
            ids = [*parents, own.removeprefix("/hostedzone/").removesuffix(".")]
            yield Object(kind.name, self.region, ids, values + self.details(kind.name, ids))

    def details(self, kind: str, ids: list[str]) -> list[Any]:
        """The values that a list leaves out."""
        match kind:
            case "Kms::Key":
                return [self.client("kms").describe_key(KeyId=ids[0])["KeyMetadata"]["Description"]]
            case "Iam::RolePolicy":
                return [self.client("iam").get_role_policy(RoleName=ids[0], PolicyName=ids[1])["PolicyDocument"]]
            case "Iam::Policy":
                versions = self.client("iam").list_policy_versions(PolicyArn=ids[0])["Versions"]
                return [version["Document"] for version in versions]
            case "Dynamodb::Table":
                table = self.client("dynamodb").describe_table(TableName=ids[0])["Table"]
                return [table["KeySchema"], table["AttributeDefinitions"]]
            case "S3::Bucket":
                s3 = self.client("s3")
                return [s3.get_bucket_tagging(Bucket=ids[0])["TagSet"], s3.get_bucket_location(Bucket=ids[0])["LocationConstraint"]]
            case "Ssm::Parameter":
                return [self.client("ssm").get_parameter(Name=ids[0])["Parameter"]["Value"]]
        return []

    def listing(self) -> list[str]:
        """A line for each object. A link to an object of another account keeps its random id, and so differs."""
        objects = self.objects()
        tags = [tag for region in self.regions for tag in region.client("ec2").describe_tags()["Tags"]]
        names = {tag["ResourceId"]: tag["Value"] for tag in tags if tag["Key"] == "Name"}
        for item in objects:
            if item.kind in ("Kms::Key", "Route53::Zone"):
                names[item.ids[0]] = item.values[0]
            elif item.kind.startswith("Vpc::SecurityGroup"):
                names[item.ids[1]] = "rule"
        lines = []
        for item in objects:
            text = json.dumps(item.ids + item.values)
            for identifier, name in names.items():
                text = text.replace(identifier, f"<{name}>")
            lines.append(f"{item.kind} {item.region} {json.dumps([canonical(value) for value in json.loads(text)])}")
        return sorted(lines)


def selection(parameter: str, parent: str) -> dict[str, Any]:
    """The parameters that limit a list to one parent."""
    if parameter == "group-id":
        return {"Filters": [{"Name": parameter, "Values": [parent]}]}
    return {parameter: [parent] if parameter.endswith("Ids") else parent}
