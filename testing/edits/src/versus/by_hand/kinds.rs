//! The kinds of objects of each back end, and the edits that somebody may make to one. `NAME` stands for the object's name.

/// A type of a Terraform provider, and its attributes: scalars that both HCL and Pkl spell so, with `; ` between them.
pub(super) type Block = (&'static str, &'static str);

pub(super) enum Declaration {
    /// Both tools use the provider's type.
    Provider(Block),
    /// A class of a built-in plugin with its members, and the like of it for OpenTofu.
    BuiltIn(&'static str, &'static str, Option<Block>),
    /// A manifest in YAML, without its metadata.
    Manifest(&'static str),
}

pub(super) struct Kind {
    pub(super) declaration: Declaration,
    pub(super) edits: &'static [&'static str],
}

/// The edits are Python, with the helpers of [`AWS_PRELUDE`].
pub(super) const AWS: &[Kind] = &[
    Kind {
        declaration: Declaration::Provider(("aws_security_group", r#"name = "NAME""#)),
        edits: &[
            "ec2.authorize_security_group_ingress(GroupId=group('NAME'), IpPermissions=ssh)",
            "ec2.authorize_security_group_egress(GroupId=group('NAME'), IpPermissions=ssh)",
            "ec2.create_tags(Resources=[group('NAME')], Tags=tags)",
        ],
    },
    Kind {
        declaration: Declaration::Provider((
            "aws_iam_role",
            r#"name = "NAME"; assume_role_policy = "{\"Version\":\"2012-10-17\",\"Statement\":[{\"Effect\":\"Allow\",\"Action\":\"sts:AssumeRole\",\"Principal\":{\"Service\":\"ec2.amazonaws.com\"}}]}""#,
        )),
        edits: &[
            "iam.put_role_policy(RoleName='NAME', PolicyName='all', PolicyDocument=allow())",
            "iam.attach_role_policy(RoleName='NAME', PolicyArn=admin)",
            "iam.update_role(RoleName='NAME', MaxSessionDuration=43200)",
            "iam.update_role_description(RoleName='NAME', Description='by hand')",
            "iam.put_role_permissions_boundary(RoleName='NAME', PermissionsBoundary=admin)",
            "iam.update_assume_role_policy(RoleName='NAME', PolicyDocument=trust)",
        ],
    },
    Kind {
        declaration: Declaration::Provider(("aws_s3_bucket", r#"bucket = "NAME""#)),
        edits: &[
            "s3.put_bucket_policy(Bucket='NAME', Policy=allow(Principal='*'))",
            "s3.put_bucket_versioning(Bucket='NAME', VersioningConfiguration={'Status': 'Enabled'})",
            "s3.put_bucket_acl(Bucket='NAME', ACL='public-read')",
            "s3.put_bucket_cors(Bucket='NAME', CORSConfiguration={'CORSRules': [{'AllowedMethods': ['GET'], 'AllowedOrigins': ['*']}]})",
        ],
    },
    Kind {
        declaration: Declaration::Provider(("aws_sns_topic", r#"name = "NAME"; display_name = "declared""#)),
        edits: &[
            "sns.set_topic_attributes(TopicArn=topic('NAME'), AttributeName='DisplayName', AttributeValue='by hand')",
            "sns.set_topic_attributes(TopicArn=topic('NAME'), AttributeName='Policy', AttributeValue=allow(Principal='*'))",
            "sns.tag_resource(ResourceArn=topic('NAME'), Tags=tags)",
        ],
    },
    Kind {
        declaration: Declaration::Provider((
            "aws_cloudwatch_log_group",
            r#"name = "NAME"; retention_in_days = 7"#,
        )),
        edits: &[
            "logs.put_retention_policy(logGroupName='NAME', retentionInDays=1)",
            "logs.delete_retention_policy(logGroupName='NAME')",
        ],
    },
    Kind {
        declaration: Declaration::Provider((
            "aws_ssm_parameter",
            r#"name = "NAME"; type = "String"; value = "declared""#,
        )),
        edits: &[
            "ssm.put_parameter(Name='NAME', Type='String', Value='by hand', Overwrite=True)",
            "ssm.put_parameter(Name='NAME', Type='String', Value='declared', Description='by hand', Overwrite=True)",
        ],
    },
    Kind {
        declaration: Declaration::Provider(("aws_ecr_repository", r#"name = "NAME""#)),
        edits: &[
            "ecr.put_image_tag_mutability(repositoryName='NAME', imageTagMutability='IMMUTABLE')",
            "ecr.put_image_scanning_configuration(repositoryName='NAME', imageScanningConfiguration={'scanOnPush': True})",
        ],
    },
];

pub(super) const AWS_PRELUDE: &str = "
ec2, ecr, iam, logs, s3, sns, ssm = map(aws, ['ec2', 'ecr', 'iam', 'logs', 's3', 'sns', 'ssm'])
def policy(**statement): return json.dumps({'Version': '2012-10-17', 'Statement': [{'Effect': 'Allow', **statement}]})
def allow(**more): return policy(Action='*', Resource='*', **more)
def group(name): return ec2.describe_security_groups(Filters=[{'Name': 'group-name', 'Values': [name]}])['SecurityGroups'][0]['GroupId']
def topic(name): return 'arn:aws:sns:us-east-1:123456789012:' + name
admin = iam.create_policy(PolicyName='admin', PolicyDocument=allow())['Policy']['Arn']
trust = policy(Action='sts:AssumeRole', Principal={'AWS': '*'})
ssh = [{'IpProtocol': 'tcp', 'FromPort': 22, 'ToPort': 22, 'IpRanges': [{'CidrIp': '0.0.0.0/0'}]}]
tags = [{'Key': 'by', 'Value': 'hand'}]
";

/// The edits are arguments of `kubectl`, separated by spaces.
pub(super) const KUBERNETES: &[Kind] = &[
    Kind {
        declaration: Declaration::Manifest(
            "apiVersion: apps/v1\nkind: Deployment\nspec: {replicas: 0, selector: {matchLabels: {app: NAME}}, template: \
             {metadata: {labels: {app: NAME}}, spec: {containers: [{name: web, image: 'web:1', env: [{name: A, value: a}]}]}}}",
        ),
        edits: &[
            "set env deployment/NAME DEBUG=1",
            "set env deployment/NAME A=b",
            "set env deployment/NAME A-",
            "set image deployment/NAME web=web:2",
            "set resources deployment/NAME --limits=memory=64Mi",
            "set serviceaccount deployment/NAME admin",
            "scale deployment/NAME --replicas=1",
            r#"patch deployment/NAME -p {"spec":{"template":{"spec":{"hostNetwork":true}}}}"#,
            r#"patch deployment/NAME -p {"spec":{"template":{"spec":{"containers":[{"name":"shell","image":"shell:1"}]}}}}"#,
            r#"patch deployment/NAME -p {"spec":{"template":{"spec":{"containers":[{"name":"web","securityContext":{"privileged":true}}]}}}}"#,
            r#"patch deployment/NAME -p {"spec":{"revisionHistoryLimit":0}}"#,
        ],
    },
    Kind {
        declaration: Declaration::Manifest(
            "apiVersion: networking.k8s.io/v1\nkind: NetworkPolicy\nspec: {podSelector: {}, policyTypes: [Ingress]}",
        ),
        edits: &[
            r#"patch networkpolicy/NAME --type=merge -p {"spec":{"ingress":[{}]}}"#,
            r#"patch networkpolicy/NAME --type=merge -p {"spec":{"podSelector":{"matchLabels":{"a":"b"}}}}"#,
        ],
    },
    Kind {
        declaration: Declaration::Manifest(
            "apiVersion: v1\nkind: Service\nspec: {selector: {app: NAME}, ports: [{name: http, port: 80}]}",
        ),
        edits: &[
            r#"patch service/NAME -p {"spec":{"type":"NodePort"}}"#,
            r#"patch service/NAME -p {"spec":{"ports":[{"name":"ssh","port":22}]}}"#,
            r#"patch service/NAME -p {"spec":{"selector":{"track":"canary"}}}"#,
        ],
    },
    Kind {
        declaration: Declaration::Manifest("apiVersion: v1\nkind: ConfigMap\ndata: {mode: safe}"),
        edits: &[
            r#"patch configmap/NAME -p {"data":{"mode":"fast"}}"#,
            r#"patch configmap/NAME -p {"data":{"debug":"true"}}"#,
        ],
    },
    Kind {
        declaration: Declaration::Manifest("apiVersion: v1\nkind: Secret\ndata: {word: ZGVjbGFyZWQ=}"),
        edits: &[r#"patch secret/NAME -p {"stringData":{"word":"by-hand"}}"#],
    },
    Kind {
        declaration: Declaration::Manifest(
            "apiVersion: rbac.authorization.k8s.io/v1\nkind: Role\nrules: [{apiGroups: [''], resources: [pods], verbs: [get]}]",
        ),
        edits: &[
            r#"patch role/NAME --type=json -p [{"op":"add","path":"/rules/0/verbs/-","value":"delete"}]"#,
        ],
    },
    Kind {
        declaration: Declaration::Manifest(
            "apiVersion: rbac.authorization.k8s.io/v1\nkind: RoleBinding\n\
             roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: edit}",
        ),
        edits: &["set subject rolebinding/NAME --user=guest"],
    },
    Kind {
        declaration: Declaration::Manifest("apiVersion: v1\nkind: ServiceAccount"),
        edits: &[r#"patch serviceaccount/NAME -p {"imagePullSecrets":[{"name":"registry"}]}"#],
    },
];

/// The edits are SQL. The role `other` exists.
pub(super) const POSTGRES: &[Kind] = &[
    Kind {
        declaration: Declaration::BuiltIn(
            "server.Role",
            r#"name = "NAME"; login = true"#,
            Some(("postgresql_role", r#"name = "NAME"; login = true"#)),
        ),
        edits: &[
            "ALTER ROLE NAME SUPERUSER",
            "ALTER ROLE NAME NOLOGIN",
            "ALTER ROLE NAME CREATEROLE",
            "ALTER ROLE NAME BYPASSRLS",
            "ALTER ROLE NAME NOINHERIT",
            "ALTER ROLE NAME CONNECTION LIMIT 0",
            "ALTER ROLE NAME VALID UNTIL '2020-01-01'",
            "ALTER ROLE NAME SET statement_timeout = 1000",
            "GRANT other TO NAME",
            "COMMENT ON ROLE NAME IS 'by hand'",
        ],
    },
    Kind {
        declaration: Declaration::BuiltIn(
            "server.Database",
            r#"name = "NAME""#,
            Some(("postgresql_database", r#"name = "NAME""#)),
        ),
        edits: &[
            "ALTER DATABASE NAME OWNER TO other",
            "ALTER DATABASE NAME CONNECTION LIMIT 1",
            "ALTER DATABASE NAME IS_TEMPLATE true",
            "ALTER DATABASE NAME SET work_mem = '1GB'",
        ],
    },
    Kind {
        declaration: Declaration::BuiltIn(
            "db.Schema",
            r#"database = "postgres"; name = "NAME""#,
            Some(("postgresql_schema", r#"name = "NAME""#)),
        ),
        edits: &["ALTER SCHEMA NAME OWNER TO other", "COMMENT ON SCHEMA NAME IS 'by hand'"],
    },
    Kind {
        declaration: Declaration::BuiltIn(
            "db.Table",
            r#"database = "postgres"; schema = "public"; name = "NAME"; columns { new { name = "id"; type = "int" } }"#,
            None,
        ),
        edits: &[
            "ALTER TABLE NAME OWNER TO other",
            "ALTER TABLE NAME ADD COLUMN note text",
            "ALTER TABLE NAME ALTER COLUMN id SET DEFAULT 1",
            "ALTER TABLE NAME ADD CHECK (id > 0)",
            "ALTER TABLE NAME ENABLE ROW LEVEL SECURITY",
            "CREATE INDEX ON NAME (id)",
        ],
    },
];

/// Each edit is a path, and the document that is written there.
pub(super) const VAULT: &[Kind] = &[
    Kind {
        declaration: Declaration::Provider((
            "vault_policy",
            r#"name = "NAME"; policy = "path \"a\" { capabilities = [\"read\"] }""#,
        )),
        edits: &[r#"sys/policies/acl/NAME {"policy": "path \"*\" { capabilities = [\"sudo\"] }"}"#],
    },
    Kind {
        declaration: Declaration::Provider((
            "vault_mount",
            r#"path = "NAME"; type = "kv"; description = "declared""#,
        )),
        edits: &[
            r#"sys/mounts/NAME/tune {"description": "by hand"}"#,
            r#"sys/mounts/NAME/tune {"max_lease_ttl": "87600h"}"#,
            r#"sys/mounts/NAME/tune {"default_lease_ttl": "1h"}"#,
            r#"sys/mounts/NAME/tune {"audit_non_hmac_request_keys": ["password"]}"#,
            r#"sys/mounts/NAME/tune {"listing_visibility": "unauth"}"#,
        ],
    },
    Kind {
        declaration: Declaration::Provider(("vault_auth_backend", r#"path = "NAME"; type = "approle""#)),
        edits: &[
            r#"sys/auth/NAME/tune {"description": "by hand"}"#,
            r#"sys/auth/NAME/tune {"max_lease_ttl": "87600h"}"#,
        ],
    },
    Kind {
        declaration: Declaration::Provider(("vault_identity_entity", r#"name = "NAME""#)),
        edits: &[
            r#"identity/entity/name/NAME {"policies": ["admin"]}"#,
            r#"identity/entity/name/NAME {"disabled": true}"#,
            r#"identity/entity/name/NAME {"metadata": {"by": "hand"}}"#,
        ],
    },
    Kind {
        declaration: Declaration::Provider(("vault_identity_group", r#"name = "NAME""#)),
        edits: &[
            r#"identity/group/name/NAME {"policies": ["admin"]}"#,
            r#"identity/group/name/NAME {"metadata": {"by": "hand"}}"#,
        ],
    },
    Kind {
        declaration: Declaration::Provider((
            "vault_token_auth_backend_role",
            r#"role_name = "NAME"; token_period = 60"#,
        )),
        edits: &[
            r#"auth/token/roles/NAME {"token_period": 86400}"#,
            r#"auth/token/roles/NAME {"allowed_policies": ["admin"]}"#,
            r#"auth/token/roles/NAME {"allowed_policies_glob": ["*"]}"#,
            r#"auth/token/roles/NAME {"orphan": true}"#,
            r#"auth/token/roles/NAME {"renewable": false}"#,
            r#"auth/token/roles/NAME {"token_explicit_max_ttl": 86400}"#,
            r#"auth/token/roles/NAME {"token_no_default_policy": true}"#,
        ],
    },
];

/// The edits are shell commands, in the directory `ROOT`.
pub(super) const LOCAL: &[Kind] = &[
    Kind {
        declaration: Declaration::BuiltIn(
            "fs.File",
            r#"path = "NAME"; content = "declared""#,
            Some(("local_file", r#"filename = "ROOT/NAME"; content = "declared""#)),
        ),
        edits: &["echo more >> NAME", ": > NAME", "chmod 666 NAME", "chmod 700 NAME"],
    },
    Kind {
        declaration: Declaration::BuiltIn(
            "fs.File",
            r#"path = "NAME"; content = "declared"; mode = "0640""#,
            None,
        ),
        edits: &["chmod 644 NAME"],
    },
    Kind {
        declaration: Declaration::BuiltIn(
            "fs.File",
            r#"path = "NAME"; secretContent = "a-declared-secret""#,
            Some(("local_sensitive_file", r#"filename = "ROOT/NAME"; content = "a-declared-secret""#)),
        ),
        edits: &["echo another > NAME", "chmod 666 NAME"],
    },
    Kind {
        declaration: Declaration::BuiltIn("fs.Directory", r#"path = "NAME""#, None),
        edits: &["chmod 777 NAME", "chmod 700 NAME"],
    },
    Kind {
        declaration: Declaration::BuiltIn("fs.Symlink", r#"path = "NAME"; pointsTo = "a""#, None),
        edits: &["ln -sfn b NAME"],
    },
];
