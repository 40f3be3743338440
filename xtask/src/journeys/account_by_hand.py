"""Fills an emulated AWS account through the SDK, with an application in each of two regions, and objects that belong to neither."""

import io
import json
import zipfile

from account_listing import REGIONS, Account

PARAMETER_VALUE = "ordinary-setting"
EVERYWHERE = "0.0.0.0/0"


def policy(**statement: object) -> str:
    return json.dumps({"Version": "2012-10-17", "Statement": [{"Effect": "Allow", **statement}]})


def trust(service: str) -> str:
    return policy(Action="sts:AssumeRole", Principal={"Service": f"{service}.amazonaws.com"})


class Application:
    """Creates objects that have the tag `app`, if their type has tags."""

    def __init__(self, account: Account, name: str):
        self.aws = account.client
        self.region = account.region
        self.name = name
        self.tags = [{"Key": "app", "Value": name}]

    def named(self, identifier: str, part: str) -> str:
        """Tags an object of EC2, and returns its id."""
        tags = [*self.tags, {"Key": "Name", "Value": f"{self.name}-{part}"}]
        self.aws("ec2").create_tags(Resources=[identifier], Tags=tags)
        return identifier

    def network(self, prefix: str) -> str:
        """Returns the VPC's id."""
        ec2 = self.aws("ec2")
        vpc = self.named(ec2.create_vpc(CidrBlock=f"{prefix}.0.0/16")["Vpc"]["VpcId"], "network")
        gateway = self.named(ec2.create_internet_gateway()["InternetGateway"]["InternetGatewayId"], "gateway")
        ec2.attach_internet_gateway(InternetGatewayId=gateway, VpcId=vpc)
        table = self.named(ec2.create_route_table(VpcId=vpc)["RouteTable"]["RouteTableId"], "routes")
        ec2.create_route(RouteTableId=table, DestinationCidrBlock=EVERYWHERE, GatewayId=gateway)
        subnets = []
        for number, zone in enumerate("ab"):
            made = ec2.create_subnet(VpcId=vpc, CidrBlock=f"{prefix}.{number}.0/24", AvailabilityZone=f"{self.region}{zone}")
            subnets.append(self.named(made["Subnet"]["SubnetId"], f"subnet-{zone}"))
            ec2.associate_route_table(RouteTableId=table, SubnetId=subnets[-1])
        self.aws("rds").create_db_subnet_group(
            DBSubnetGroupName=f"{self.name}-subnets", DBSubnetGroupDescription="Both zones", SubnetIds=subnets, Tags=self.tags
        )
        self.named(ec2.allocate_address(Domain="vpc")["AllocationId"], "address")
        return vpc

    def firewall(self, vpc: str) -> None:
        """Opens the web servers to everybody, and the database to the web servers."""
        ec2 = self.aws("ec2")
        source = {"IpRanges": [{"CidrIp": EVERYWHERE}]}
        for part, port in [("web", 443), ("database", 5432)]:
            made = ec2.create_security_group(GroupName=f"{self.name}-{part}", Description=part, VpcId=vpc)
            group = self.named(made["GroupId"], part)
            rule = {"IpProtocol": "tcp", "FromPort": port, "ToPort": port, **source}
            ec2.authorize_security_group_ingress(GroupId=group, IpPermissions=[rule])
            source = {"UserIdGroupPairs": [{"GroupId": group}]}

    def storage(self) -> None:
        """A bucket, a table, and a role that may use both."""
        s3, iam = self.aws("s3"), self.aws("iam")
        bucket, role = f"{self.name}-uploads", f"{self.name}-server"
        files = f"arn:aws:s3:::{bucket}/*"
        made = iam.create_role(RoleName=role, AssumeRolePolicyDocument=trust("ec2"), Tags=self.tags)
        # S3 refuses the name of its first region.
        location = {} if self.region == REGIONS[0] else {"CreateBucketConfiguration": {"LocationConstraint": self.region}}
        s3.create_bucket(Bucket=bucket, **location)
        s3.put_bucket_tagging(Bucket=bucket, Tagging={"TagSet": self.tags})
        s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
        reading = policy(Action="s3:GetObject", Resource=files, Principal={"AWS": made["Role"]["Arn"]})
        s3.put_bucket_policy(Bucket=bucket, Policy=reading)
        blocks = ["BlockPublicAcls", "IgnorePublicAcls", "BlockPublicPolicy", "RestrictPublicBuckets"]
        s3.put_public_access_block(Bucket=bucket, PublicAccessBlockConfiguration=dict.fromkeys(blocks, True))
        iam.put_role_policy(RoleName=role, PolicyName="upload", PolicyDocument=policy(Action="s3:PutObject", Resource=files))
        table = self.aws("dynamodb").create_table(
            TableName=f"{self.name}-sessions",
            KeySchema=[{"AttributeName": "id", "KeyType": "HASH"}],
            AttributeDefinitions=[{"AttributeName": "id", "AttributeType": "S"}],
            BillingMode="PAY_PER_REQUEST",
            Tags=self.tags,
        )
        document = policy(Action="dynamodb:GetItem", Resource=table["TableDescription"]["TableArn"])
        made = iam.create_policy(PolicyName=f"{self.name}-read-sessions", PolicyDocument=document, Tags=self.tags)
        iam.attach_role_policy(RoleName=role, PolicyArn=made["Policy"]["Arn"])
        self.aws("ecr").create_repository(repositoryName=f"{self.name}-images", tags=self.tags)

    def settings(self) -> None:
        kms = self.aws("kms")
        tags = [{"TagKey": "app", "TagValue": self.name}]
        # The emulator lacks AWS's default for the usage.
        key = kms.create_key(Description=f"{self.name}-key", KeyUsage="ENCRYPT_DECRYPT", Tags=tags)["KeyMetadata"]
        kms.create_alias(AliasName=f"alias/{self.name}", TargetKeyId=key["KeyId"])
        self.aws("secretsmanager").create_secret(Name=f"{self.name}-payments", KmsKeyId=key["Arn"], Tags=self.tags)
        for name, kind in [("theme", "String"), ("licence", "SecureString")]:
            self.aws("ssm").put_parameter(Name=f"/{self.name}/{name}", Type=kind, Value=PARAMETER_VALUE, Tags=self.tags)

    def monitoring(self) -> None:
        self.aws("logs").create_log_group(logGroupName=f"/{self.name}/api", tags={"app": self.name})
        self.aws("logs").put_retention_policy(logGroupName=f"/{self.name}/api", retentionInDays=7)
        topic = self.aws("sns").create_topic(Name=f"{self.name}-alerts", Tags=self.tags)["TopicArn"]
        self.aws("cloudwatch").put_metric_alarm(
            AlarmName=f"{self.name}-errors",
            Namespace="Applications",
            MetricName="Errors",
            Statistic="Sum",
            Period=60,
            EvaluationPeriods=1,
            Threshold=5,
            ComparisonOperator="GreaterThanThreshold",
            AlarmActions=[topic],
            Tags=self.tags,
        )
        self.aws("events").put_rule(Name=f"{self.name}-nightly", ScheduleExpression="rate(1 day)", Tags=self.tags)
        self.aws("events").put_targets(Rule=f"{self.name}-nightly", Targets=[{"Id": "notify", "Arn": topic}])

    def names(self) -> None:
        dns, domain = self.aws("route53"), f"{self.name}.example"
        made = dns.create_hosted_zone(Name=domain, CallerReference=domain, HostedZoneConfig={"Comment": "Public names"})
        zone = made["HostedZone"]["Id"].removeprefix("/hostedzone/")
        dns.change_tags_for_resource(ResourceType="hostedzone", ResourceId=zone, AddTags=self.tags)
        for host, kind, value in [("www", "A", "192.0.2.1"), ("api", "A", "192.0.2.2"), ("cdn", "CNAME", "cdn.example")]:
            record = {"Name": f"{host}.{domain}", "Type": kind, "TTL": 300, "ResourceRecords": [{"Value": value}]}
            changes = [{"Action": "CREATE", "ResourceRecordSet": record}]
            dns.change_resource_record_sets(HostedZoneId=zone, ChangeBatch={"Changes": changes})


def untagged(account: Account) -> None:
    iam, functions = account.client("iam"), account.client("lambda")
    iam.create_user(UserName="auditor")
    made = iam.create_policy(PolicyName="read-logs", PolicyDocument=policy(Action="logs:GetLogEvents", Resource="*"))
    iam.attach_user_policy(UserName="auditor", PolicyArn=made["Policy"]["Arn"])
    iam.create_group(GroupName="operators")
    iam.create_instance_profile(InstanceProfileName="bastion")
    role = iam.create_role(RoleName="janitor", AssumeRolePolicyDocument=trust("lambda"))["Role"]["Arn"]
    code = io.BytesIO()
    with zipfile.ZipFile(code, "w") as archive:
        archive.writestr("index.py", "def handler(event, context): pass\n")
    functions.create_function(
        FunctionName="tidy", Runtime="python3.12", Handler="index.handler", Role=role, Code={"ZipFile": code.getvalue()}
    )


def fill(account: Account) -> None:
    first, second = account.regions
    for name, region, prefix in [("shop", first, "10.1"), ("blog", second, "10.2")]:
        application = Application(region, name)
        application.firewall(application.network(prefix))
        application.storage()
        application.settings()
        application.monitoring()
        application.names()
    untagged(account)


def delete_route(account: Account) -> None:
    ec2 = account.client("ec2")
    [table] = ec2.describe_route_tables(Filters=[{"Name": "tag:Name", "Values": ["shop-routes"]}])["RouteTables"]
    ec2.delete_route(RouteTableId=table["RouteTableId"], DestinationCidrBlock=EVERYWHERE)


def open_port(account: Account) -> None:
    """Opens SSH to everybody, in a group that has a rule of its own."""
    ec2 = account.client("ec2")
    [group] = ec2.describe_security_groups(Filters=[{"Name": "group-name", "Values": ["shop-web"]}])["SecurityGroups"]
    rule = {"IpProtocol": "tcp", "FromPort": 22, "ToPort": 22, "IpRanges": [{"CidrIp": EVERYWHERE}]}
    ec2.authorize_security_group_ingress(GroupId=group["GroupId"], IpPermissions=[rule])
