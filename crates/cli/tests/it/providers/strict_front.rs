//! The emulator's front refuses what AWS would. Without that, the other tests of AWS would pass too easily.

use formwork_rig::{Moto, or_skip};

/// Prints each call's error code. Its client has another name than the SDK's, so that it is counted and throttled.
const CALLS: &str = "from botocore.config import Config
config = Config(user_agent='provider', retries=dict(total_max_attempts=1))
def client(service, **settings): return aws(service, config=config, **settings)
def code(call, **parameters):
    try:
        call(**parameters)
    except Exception as error:
        return error.response['Error']['Code']
role = aws('sts').assume_role(RoleArn='arn:aws:iam::123456789012:role/read-only', RoleSessionName='test')
reader = client('ssm', aws_access_key_id=role['Credentials']['AccessKeyId'], aws_secret_access_key='test')
secret = dict(Name='/key', Type='SecureString', Value='x')
print(code(reader.put_parameter, **secret), code(client('ssm').put_parameter, **secret))
print(code(reader.get_parameter, Name='/key', WithDecryption=True), code(reader.describe_parameters, MaxResults=51))
print(code(client('organizations').list_roots))
print(code(client('workmail').list_organizations), code(client('workmail', region_name='eu-west-3').list_organizations))
dns = client('route53')
print(next(filter(None, (code(dns.list_hosted_zones) for _ in range(1000)))))";

#[test]
fn the_front_refuses_throttles_and_counts() {
    let Some(moto) = or_skip(Moto::throttled()) else { return };
    let expected = "AccessDeniedException None
None ValidationException
AccessDeniedException
None UnknownEndpoint
Throttling
";
    assert_eq!(moto.python(CALLS).unwrap(), expected);
    assert_eq!(moto.count("decrypted", "*").unwrap(), 1);
    assert_eq!(moto.count("throttled", "route53:*").unwrap(), 1);
}
