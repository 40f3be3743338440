//! `cargo xtask test --suite webapp`: the life cycle of `examples/aws-webapp` against the emulator, and its migration from OpenTofu.
//! The emulator's own listing decides what exists.

pub(crate) mod by_hand;
pub(crate) mod checkov;
pub(crate) mod world;

use crate::TaskError;
use formwork_rig::Moto;
use serde_json::Value;
use std::collections::BTreeSet;
use world::{Ran, World, expect};

/// The number of managed resources.
const RESOURCES: usize = 39;
/// How the names of operations that only read begin.
const READING: [&str; 5] = ["Describe", "Get", "List", "GET", "HEAD"];
const START_RECORDING: &str = "import os, urllib.request\n\
    for step in 'reset', 'start': \
    urllib.request.urlopen(os.environ['AWS_ENDPOINT_URL'] + f'/moto-api/recorder/{step}-recording', b'')";
const QUEUE: &str = "sqs = aws('sqs')\nurl = sqs.get_queue_url(QueueName='shop-jobs')['QueueUrl']\n";

/// Runs the life cycle, or with `--migrate` the migration, and checks that a destroy leaves nothing.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let (migrates, bin) = match arguments {
        [] => (false, None),
        ["--migrate"] => (true, None),
        ["--bin", bin] => (false, Some(*bin)),
        ["--migrate", "--bin", bin] | ["--bin", bin, "--migrate"] => (true, Some(*bin)),
        _ => return Err(TaskError::Usage),
    };
    let world = World::new(&crate::cargo::formwork(bin, crate::cargo::FAST)?)?;
    let empty = objects(&world)?;
    let project = if migrates { migrate(&world)? } else { run_life_cycle(&world)? };
    passed("destroy", &expect(0, &mut world.formwork(project, "destroy --yes"))?);
    let left: Vec<String> = objects(&world)?.difference(&empty).cloned().collect();
    check(left.is_empty(), &format!("the emulator lists nothing after the destroy, but it lists {left:?}"))?;
    println!("the emulator lists nothing that was created");
    Ok(())
}

/// Applies the example, and checks an update, a replacement and absorbed drift. Returns the project's directory.
fn run_life_cycle(world: &World) -> Result<&'static str, TaskError> {
    passed("apply", &world.apply_forma()?);
    plans_nothing(world, "shop")?;

    let before = objects(world)?;
    edit(world, "shop/compute.pkl", "retentionInDays = 14", "retentionInDays = 30")?;
    applies(world, &["update app"])?;
    let days =
        world.moto.python("print(aws('logs').describe_log_groups()['logGroups'][0]['retentionInDays'])")?;
    check(days.trim() == "30" && objects(world)? == before, "the log group is updated in place")?;

    // The alarm refers to the topic, and must follow it.
    edit(world, "shop/data.pkl", "\"shop-alerts\"", "\"shop-pages\"")?;
    applies(world, &["replace alerts", "update backlog"])?;
    let changed: Vec<String> = objects(world)?.symmetric_difference(&before).cloned().collect();
    let actions =
        world.moto.python("print(aws('cloudwatch').describe_alarms()['MetricAlarms'][0]['AlarmActions'])")?;
    check(
        changed.len() == 2 && actions.contains("shop-pages"),
        &format!("only the topic is replaced: {changed:?}"),
    )?;

    // Change four things outside Formwork. `drift --absorb` must write them into the Pkl, leaving nothing to apply.
    world.moto.python(&format!(
        "{QUEUE}sqs.set_queue_attributes(QueueUrl=url, Attributes={{'VisibilityTimeout': '90'}})\n\
         sqs.tag_queue(QueueUrl=url, Tags={{'team': 'ops'}})\n\
         elb = aws('elbv2')\n\
         arn = elb.describe_target_groups()['TargetGroups'][0]['TargetGroupArn']\n\
         elb.modify_target_group(TargetGroupArn=arn, HealthCheckPath='/ready')\n\
         ec2 = aws('ec2')\n\
         web = [it for it in ec2.describe_security_groups()['SecurityGroups'] if it['GroupName'] == 'shop-web'][0]\n\
         ec2.authorize_security_group_ingress(GroupId=web['GroupId'], IpPermissions=[\
           {{'IpProtocol': 'tcp', 'FromPort': 443, 'ToPort': 443, 'IpRanges': [{{'CidrIp': '0.0.0.0/0'}}]}}])"
    ))?;
    passed("apply refuses drift", &expect(3, &mut world.formwork("shop", "apply --yes"))?);
    passed("drift --absorb", &expect(0, &mut world.formwork("shop", "drift --absorb --yes"))?);
    for (file, code) in [
        ("data", "visibilityTimeoutSeconds = 90"),
        ("data", "[\"team\"] = \"ops\""),
        ("front", "path = \"/ready\""),
        ("network", "fromPort = 443"),
    ] {
        check(world.read(&format!("shop/{file}.pkl"))?.contains(code), &format!("{file}.pkl has `{code}`"))?;
    }
    without_writes(&world.moto, RESOURCES, || expect(0, &mut world.formwork("shop", "apply --yes")))?;
    plans_nothing(world, "shop")?;
    Ok("shop")
}

/// Applies the HCL and imports its state. Returns the project's directory.
fn migrate(world: &World) -> Result<&'static str, TaskError> {
    const STATE: &str = "shop/terraform/terraform.tfstate";
    passed("tofu apply", &world.apply_hcl()?);
    let state = world.read(STATE)?;
    let arguments = format!("import terraform {STATE} --stack shop --out imported --yes");
    without_writes(&world.moto, RESOURCES, || {
        passed("import terraform", &expect(0, &mut world.formwork("", &arguments))?);
        plans_nothing(world, "imported")?;
        // Repeating the import must succeed too.
        expect(0, &mut world.formwork("", &arguments))
    })?;
    let listed = expect(0, &mut world.formwork("imported", "state list --output-consumer machine"))?;
    let adopted = parsed(&listed).as_array().map_or(0, Vec::len);
    check(adopted == RESOURCES, &format!("{RESOURCES} resources are adopted, not {adopted}"))?;
    println!("{adopted} of {RESOURCES} resources are adopted");
    check(world.read(STATE)? == state, "the state file is unchanged")?;
    // The generated code must hold neither the password nor literal ids.
    let code = world.read("imported/main.pkl")?;
    let password = world
        .moto
        .python("print(aws('secretsmanager').get_secret_value(SecretId='shop/db')['SecretString'])")?;
    check(!code.contains(password.trim()), "the code has no secret")?;
    check(
        !["\"vpc-", "\"subnet-", "\"arn:aws:elasticloadbalancing", "\"arn:aws:sqs"]
            .iter()
            .any(|id| code.contains(id)),
        "ids in the code are references",
    )?;
    Ok("imported")
}

/// Runs commands during which the emulator must get only requests that read, and more than `fewest` of them.
pub(crate) fn without_writes(
    moto: &Moto,
    fewest: usize,
    commands: impl FnOnce() -> Result<Ran, TaskError>,
) -> Result<(), TaskError> {
    moto.python(START_RECORDING)?;
    commands()?;
    let requests = moto.python(include_str!("requests.py"))?;
    let writing: Vec<&str> =
        requests.lines().filter(|name| !READING.iter().any(|prefix| name.starts_with(prefix))).collect();
    let count = requests.lines().count();
    check(
        count > fewest && writing.is_empty(),
        &format!("all of {count} requests only read, but not {writing:?}"),
    )?;
    println!("{count} requests, none of which writes");
    Ok(())
}

/// The objects that the emulator lists.
fn objects(world: &World) -> Result<BTreeSet<String>, TaskError> {
    Ok(world.moto.python(include_str!("objects.py"))?.lines().map(str::to_owned).collect())
}

/// Replaces text that a file must contain.
fn edit(world: &World, file: &str, old: &str, new: &str) -> Result<(), TaskError> {
    let text = world.read(file)?;
    check(text.contains(old), &format!("{file} has `{old}`"))?;
    world.write(file, &text.replace(old, new))
}

/// Checks that the plan has exactly these changes, each as `ACTION LABEL`, and applies it.
fn applies(world: &World, expected: &[&str]) -> Result<(), TaskError> {
    let plan = parsed(&expect(0, &mut world.formwork("shop", "apply --simulate --output-consumer machine"))?);
    let changes =
        plan["plan"]["changes"].as_array().into_iter().flatten().filter(|change| change["action"] != "no-op");
    let named = |change: &Value| {
        ["action", "logical_id"].map(|key| change[key].as_str().unwrap_or_default()).join(" ")
    };
    let changes: Vec<String> = changes.map(named).collect();
    check(changes == expected, &format!("the plan is {expected:?}, not {changes:?}"))?;
    passed(&expected.join(", "), &expect(0, &mut world.formwork("shop", "apply --yes"))?);
    plans_nothing(world, "shop")
}

/// Checks that a project's plan has neither changes nor drift.
fn plans_nothing(world: &World, project: &str) -> Result<(), TaskError> {
    let ran = expect(0, &mut world.formwork(project, "plan --detailed-exitcode"))?;
    check(!ran.stderr.contains("drift"), &format!("the plan finds no drift:\n{}", ran.stderr))?;
    passed("empty plan", &ran);
    Ok(())
}

/// A command's standard output as JSON; null if it is invalid.
fn parsed(ran: &Ran) -> Value {
    serde_json::from_str(&ran.stdout).unwrap_or_default()
}

/// Prints a step with its duration.
fn passed(step: &str, ran: &Ran) {
    println!("{step}: {:.1} s", ran.took.as_secs_f64());
}

/// Fails with `claim` unless it holds.
pub(crate) fn check(holds: bool, claim: &str) -> Result<(), TaskError> {
    if holds {
        Ok(())
    } else {
        Err(TaskError::Failed { command: "webapp".to_owned(), stderr: format!("expected: {claim}") })
    }
}
