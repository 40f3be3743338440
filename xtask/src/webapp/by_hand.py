# Changes that an operator might make in the console. Each round prints a line for each of its changes: the resource's
# type and label, and what was done.
import json
from typing import Any

from boto3 import client as aws

ec2, elb, iam, logs, sns, ssm = (aws(name) for name in ["ec2", "elbv2", "iam", "logs", "sns", "ssm"])
ACCOUNT = "123456789012"
OWNER = [{"Key": "owner", "Value": "ops"}]


def did(resource: str, summary: str, _response: object) -> None:
    print(f"TFAWS::{resource}: {summary}")


def ec2_id(call: str, kind: str, key: str, name: str, value: str) -> Any:
    return getattr(ec2, call)(Filters=[{"Name": name, "Values": [value]}])[kind][0][key]


def vpc(cidr: str) -> Any:
    return ec2_id("describe_vpcs", "Vpcs", "VpcId", "cidr", cidr)


def topic(name: str) -> str:
    return f"arn:aws:sns:us-east-1:{ACCOUNT}:{name}"


def name_topic(name: str) -> object:
    return sns.set_topic_attributes(TopicArn=topic(name), AttributeName="DisplayName", AttributeValue="Shop")


def open_port(group: str, port: int) -> object:
    found = ec2_id("describe_security_groups", "SecurityGroups", "GroupId", "group-name", group)
    rule = {"IpProtocol": "tcp", "FromPort": port, "ToPort": port, "IpRanges": [{"CidrIp": "192.0.2.0/24"}]}
    return ec2.authorize_security_group_ingress(GroupId=found, IpPermissions=[rule])


def keep_logs(group: str, days: int) -> object:
    return logs.put_retention_policy(logGroupName=group, retentionInDays=days)


def make_public(cidr: str) -> object:
    found = ec2_id("describe_subnets", "Subnets", "SubnetId", "cidr-block", cidr)
    return ec2.modify_subnet_attribute(SubnetId=found, MapPublicIpOnLaunch={"Value": True})


def widen_inline_policy(role: str) -> object:
    name = iam.list_role_policies(RoleName=role)["PolicyNames"][0]
    policy = iam.get_role_policy(RoleName=role, PolicyName=name)["PolicyDocument"]
    policy["Statement"][1]["Action"].append("logs:DescribeLogStreams")
    policy["Statement"].append({"Effect": "Allow", "Action": "s3:GetObject", "Resource": "*"})
    return iam.put_role_policy(RoleName=role, PolicyName=name, PolicyDocument=json.dumps(policy))


def trust_ec2(role: str) -> object:
    policy = iam.get_role(RoleName=role)["Role"]["AssumeRolePolicyDocument"]
    policy["Statement"].append(
        {"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": {"Service": "ec2.amazonaws.com"}}
    )
    return iam.update_assume_role_policy(RoleName=role, PolicyDocument=json.dumps(policy))


def dev() -> None:
    did("Cloudwatch::LogGroup shop-dev-api", "logs are kept longer", keep_logs("/shop/shop-dev-api", 30))
    did("Security::Group web", "a port is opened", open_port("shop-dev-web", 22))
    did("Vpc::Vpc main", "a tag is added", ec2.create_tags(Resources=[vpc("10.1.0.0/16")], Tags=OWNER))
    did("Iam::RolePolicy shop-dev-api", "permissions are added", widen_inline_policy("shop-dev-api"))
    did(
        "Ssm::Parameter shop-dev-api-db-password",
        "it is deleted",
        ssm.delete_parameter(Name="/shop/shop-dev-api/db-password"),
    )


def prod() -> None:
    did("Cloudwatch::LogGroup shop-prod-api", "logs are kept longer", keep_logs("/shop/shop-prod-api", 365))
    did("Sns::Topic pager", "it gets a display name", name_topic("shop-prod-pager"))
    did("Sns::Topic orders", "a tag is added", sns.tag_resource(ResourceArn=topic("shop-prod-orders"), Tags=OWNER))
    did("Iam::Role shop-prod-api", "another service is trusted", trust_ec2("shop-prod-api"))
    did("Subnet::Subnet us-east-1b", "it assigns public addresses", make_public("10.2.1.0/24"))
    did(
        "Ssm::Parameter shop-prod-api-payment-key",
        "the secret is replaced",
        ssm.put_parameter(Name="/shop/shop-prod-api/payment-key", Value="emergency", Type="SecureString", Overwrite=True),
    )


def webapp() -> None:
    network()
    compute()
    data()


def network() -> None:
    did("Vpc::Vpc main", "a tag is added", ec2.create_tags(Resources=[vpc("10.0.0.0/16")], Tags=OWNER))
    did("Subnet::Subnet public-a", "it assigns public addresses", make_public("10.0.1.0/24"))
    did("Security::Group web", "a port is opened", open_port("shop-web", 443))
    group = elb.describe_target_groups()["TargetGroups"][0]["TargetGroupArn"]
    did(
        "Lb::TargetGroup web",
        "another path is checked",
        elb.modify_target_group(TargetGroupArn=group, HealthCheckPath="/ready"),
    )
    balancer = elb.describe_load_balancers()["LoadBalancers"][0]["LoadBalancerArn"]
    timeout = [{"Key": "idle_timeout.timeout_seconds", "Value": "120"}]
    did(
        "Lb::Lb web",
        "the idle timeout is raised",
        elb.modify_load_balancer_attributes(LoadBalancerArn=balancer, Attributes=timeout),
    )
    dns = aws("route53")
    zone = dns.list_hosted_zones()["HostedZones"][0]["Id"]
    records = dns.list_resource_record_sets(HostedZoneId=zone)["ResourceRecordSets"]
    record = next(it for it in records if it["Type"] == "CNAME") | {"TTL": 300}
    batch = {"Changes": [{"Action": "UPSERT", "ResourceRecordSet": record}]}
    did("Route53::Record www", "the TTL is raised", dns.change_resource_record_sets(HostedZoneId=zone, ChangeBatch=batch))


def compute() -> None:
    did("Cloudwatch::LogGroup app", "logs are kept longer", keep_logs("/shop/app", 90))
    variables = {"Variables": {"TABLE": "shop-carts", "LOG_LEVEL": "debug"}}
    did(
        "Lambda::Function worker",
        "it gets a timeout and a variable",
        aws("lambda").update_function_configuration(FunctionName="shop-worker", Timeout=30, Environment=variables),
    )
    did("Iam::Role app", "another service is trusted", trust_ec2("shop-app"))
    arn = f"arn:aws:iam::{ACCOUNT}:policy/shop-app"
    policy = iam.get_policy_version(PolicyArn=arn, VersionId="v1")["PolicyVersion"]["Document"]
    policy["Statement"][0]["Action"].append("s3:PutObject")
    did(
        "Iam::Policy app",
        "a permission is added",
        iam.create_policy_version(PolicyArn=arn, PolicyDocument=json.dumps(policy), SetAsDefault=True),
    )
    did(
        "Ecr::Repository web",
        "its tags become immutable",
        aws("ecr").put_image_tag_mutability(repositoryName="shop/web", imageTagMutability="IMMUTABLE"),
    )
    did("Cloudwatch::MetricAlarm backlog", "it is deleted", aws("cloudwatch").delete_alarms(AlarmNames=["shop-backlog"]))


def data() -> None:
    sqs, s3, kms = aws("sqs"), aws("s3"), aws("kms")
    url = sqs.get_queue_url(QueueName="shop-jobs")["QueueUrl"]
    did(
        "Sqs::Queue jobs",
        "the visibility timeout is raised",
        sqs.set_queue_attributes(QueueUrl=url, Attributes={"VisibilityTimeout": "90"}),
    )
    did("Sns::Topic alerts", "it gets a display name", name_topic("shop-alerts"))
    bucket = f"shop-assets-{ACCOUNT}"
    did(
        "S3::BucketVersioning assets",
        "it is suspended",
        s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Suspended"}),
    )
    blocked = dict.fromkeys(["BlockPublicAcls", "BlockPublicPolicy", "IgnorePublicAcls", "RestrictPublicBuckets"], True)
    did(
        "S3::BucketPublicAccessBlock assets",
        "all public access is blocked",
        s3.put_public_access_block(Bucket=bucket, PublicAccessBlockConfiguration=blocked),
    )
    did(
        "Dynamodb::Table carts",
        "deletion protection is enabled",
        aws("dynamodb").update_table(TableName="shop-carts", DeletionProtectionEnabled=True),
    )
    keys = [kms.describe_key(KeyId=it["KeyId"])["KeyMetadata"] for it in kms.list_keys()["Keys"]]
    key = next(it["KeyId"] for it in keys if it["Description"] == "shop")
    did("Kms::Key main", "its description is edited", kms.update_key_description(KeyId=key, Description="orders"))
    secrets = aws("secretsmanager")
    password = secrets.get_secret_value(SecretId="shop/db")["SecretString"]
    did(
        "Secretsmanager::Secret db",
        "the password is pasted into a tag",
        secrets.tag_resource(SecretId="shop/db", Tags=[{"Key": "url", "Value": f"postgres://app:{password}@db"}]),
    )
