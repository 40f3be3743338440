//! The knowledge about names that no schema has: which types most people mean, and what else they call them.
//!
//! A provider's schema has no descriptions to search, and nothing in it tells a main type from a rare one. All names here
//! are in words, without the provider's prefix.

/// The types that a short query most likely means, the likelier first.
#[rustfmt::skip]
pub(crate) const EVERYDAY_TYPES: &[&str] = &[
    "target config",
    // AWS
    "instance", "s3 bucket", "lambda function", "iam role", "iam policy", "iam user", "vpc", "subnet", "security group",
    "db instance", "dynamodb table", "sqs queue", "sns topic", "secretsmanager secret", "lb", "lb listener",
    "lb target group", "route53 record", "route53 zone", "acm certificate", "ecs service", "ecs cluster",
    "ecs task definition", "eks cluster", "eks node group", "ecr repository", "cloudwatch log group",
    "cloudwatch metric alarm", "cloudwatch event rule", "cloudwatch event target", "cloudwatch event bus",
    "cloudwatch dashboard", "scheduler schedule", "cloudfront distribution", "kms key", "ssm parameter", "rds cluster",
    "internet gateway", "nat gateway", "route table", "eip", "key pair", "launch template", "autoscaling group",
    "ebs volume", "efs file system", "elasticache cluster", "elasticache replication group", "api gateway rest api",
    "apigatewayv2 api", "sfn state machine", "kinesis stream", "kinesis firehose delivery stream", "cognito user pool",
    "wafv2 web acl", "sesv2 email identity", "opensearch domain", "msk cluster", "redshift cluster", "mq broker",
    "codebuild project", "backup plan", "athena workgroup", "glue job", "vpn connection", "vpc endpoint",
    "vpc peering connection", "vpc security group ingress rule", "vpc security group egress rule", "db subnet group",
    "db parameter group", "s3 object", "s3 bucket policy", "s3 bucket versioning", "s3 bucket lifecycle configuration",
    "s3 bucket website configuration", "s3 bucket public access block",
    "s3 bucket server side encryption configuration", "iam role policy attachment", "iam instance profile", "iam group",
    "iam access key", "iam policy document", "lambda permission", "lambda event source mapping", "lambda layer version",
    "sns topic subscription", "secretsmanager secret version", "caller identity", "availability zones",
    // Google Cloud
    "compute instance", "compute network", "compute subnetwork", "compute firewall", "storage bucket",
    "container cluster", "sql database instance", "service account", "pubsub topic", "cloud run v2 service",
    "dns record set", "secret manager secret",
    // Azure
    "resource group", "linux virtual machine", "virtual network", "storage account", "kubernetes cluster", "key vault",
    // The built-in plugins
    "apps deployment", "core service", "core namespace", "core config map", "core secret", "core pod",
    "networking ingress", "batch job", "batch cron job", "fs file", "fs directory", "random password", "server role",
    "server database",
];

/// Phrases of queries, each with words that names have in its place. A later pair also applies to the result of an
/// earlier one.
#[rustfmt::skip]
pub(crate) const SYNONYMS: &[(&str, &str)] = &[
    ("application load balancer", "lb"), ("network load balancer", "lb"), ("load balancer", "lb"), ("loadbalancer", "lb"),
    ("alb", "lb"), ("nlb", "lb"),
    ("virtual machine", "instance"), ("vm", "instance"), ("vm", "virtual machine"), ("server", "instance"),
    ("ec2", "instance"), ("elastic ip", "eip"), ("static ip", "eip"), ("ssh key", "key pair"), ("asg", "autoscaling group"),
    ("disk", "ebs volume"), ("machine image", "ami"), ("nfs", "efs"),
    ("rds", "db"), ("rds database", "db instance"), ("database", "db"), ("mysql", "db instance"), ("aurora", "rds"),
    ("nosql", "dynamodb"), ("redis", "elasticache"), ("memcached", "elasticache"), ("cache", "elasticache"),
    ("object storage", "s3 bucket"), ("storage", "s3 bucket"),
    ("dns", "route53"), ("hosted zone", "route53 zone"), ("domain", "route53 zone"), ("cdn", "cloudfront"),
    ("ssl", "acm"), ("tls", "acm"), ("https", "acm"), ("cert", "certificate"),
    ("container registry", "ecr repository"), ("docker registry", "ecr repository"), ("registry", "ecr repository"),
    ("container", "ecs"), ("fargate", "ecs"), ("docker", "ecs"),
    ("k8s", "kubernetes"), ("kubernetes", "k8s"), ("kubernetes", "eks"),
    ("cron job", "scheduler schedule"), ("cron", "scheduler schedule"), ("scheduled task", "scheduler schedule"),
    ("eventbridge", "cloudwatch event"), ("eventbridge", "scheduler"), ("step function", "sfn"),
    ("message queue", "sqs queue"), ("pubsub", "sns topic"), ("notification", "sns"), ("kafka", "msk"), ("rabbitmq", "mq"),
    ("serverless function", "lambda function"), ("parameter store", "ssm parameter"), ("encryption key", "kms key"),
    ("alert", "alarm"), ("email", "sesv2"), ("ses", "sesv2"), ("waf", "wafv2"), ("http api", "apigatewayv2 api"),
    ("virtual network", "vpc"), ("private network", "vpc"), ("network", "vpc"), ("firewall", "security group"),
    ("sg", "security group"), ("igw", "internet gateway"), ("nacl", "network acl"), ("oidc", "openid connect"),
    ("gke", "container cluster"), ("aks", "kubernetes cluster"), ("gcp", "google"), ("amazon", "aws"),
    ("postgresql", "postgres"), ("folder", "directory"), ("pvc", "persistent volume claim"),
    ("configuration", "config"), ("settings", "config"), ("provider", "target config"),
];

/// The services whose oldest types lack the service's name, as `aws_instance` does.
pub(crate) const UNNAMED_SERVICES: [&str; 2] = ["ec2", "vpc"];

/// The words that say nothing about a type. The last ends a pasted import.
pub(crate) const FILLERS: [&str; 6] = ["a", "an", "the", "for", "of", "pkl"];

/// The values that examples give to settings for which a provider rejects a placeholder, by module and property.
pub(crate) const SAMPLES: [(&str, &str, &str); 1] = [("@tfaws/tfaws.pkl", "region", "\"us-east-1\"")];
