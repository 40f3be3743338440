use super::*;
use serde_json::json;

/// An object whose properties are its declaration and its outputs.
fn object(name: &str, declaration: Json, outputs: &Json, dependencies: Option<&[usize]>) -> Linkable {
    let (type_name, label) = name.split_once(' ').expect("a type and a label");
    let both = [&declaration, outputs].into_iter().filter_map(Json::as_object).flatten();
    Linkable {
        label: label.into(),
        type_name: type_name.into(),
        properties: both.map(|(key, value)| (key.clone(), value.clone())).collect(),
        declaration: Secret::new(declaration),
        secret_paths: Vec::new(),
        secrets: Vec::new(),
        origin: Origin::default(),
        public_words: ["app", "db", "5432", "shop"].map(str::to_owned).into(),
        dependencies: dependencies.map(|all| all.iter().map(|one| vec![*one]).collect()),
    }
}

fn named(to: &Ref) -> String {
    format!("${{{}}}", to.to_string().trim_start_matches("s/"))
}

/// The declarations, with `${label.property}` for references.
fn linked(objects: &[Linkable]) -> Vec<Json> {
    let part = |part: &ObservedPart| match part {
        ObservedPart::Text(text) => text.to_string(),
        ObservedPart::Reference(to) => named(to),
    };
    let shown = |declaration: Observed| {
        let Ok(shown) = declaration.try_map::<ObservedLeaf, std::convert::Infallible>(&mut |_, leaf| {
            Ok(Some(Observed::Plain(match leaf {
                ObservedLeaf::Reference { to, .. } => named(to).into(),
                ObservedLeaf::Template { parts, .. } => parts.iter().map(part).collect::<String>().into(),
                _ => "(secret)".into(),
            })))
        });
        shown.and_then(Observed::into_plain).expect("no leaf is left")
    };
    Linker::new(objects, &"p".into(), "s").declarations().into_iter().map(shown).collect()
}

#[test]
fn a_shared_name_refers_to_the_type_that_its_key_names() {
    let objects = [
        object("T::Iam::Role role", json!({"name": "app"}), &json!({"id": "app"}), Some(&[])),
        object(
            "T::Iam::Policy policy",
            json!({"name": "app"}),
            &json!({"id": "arn:p", "arn": "arn:p"}),
            Some(&[0]),
        ),
        object(
            "T::Iam::Attachment a",
            json!({"role": "app", "policy_arn": "arn:p", "x": "app"}),
            &json!({}),
            Some(&[0, 1]),
        ),
    ];
    let linked = linked(&objects);
    assert_eq!(linked[1], json!({"name": "app", "depends_on": ["${role}"]}));
    assert_eq!(
        linked[2],
        json!({"role": "${role.name}", "policy_arn": "${policy.arn}", "x": "${role.name}"})
    );
}

#[test]
fn generated_values_are_embedded_only_as_whole_words() {
    let objects = [
        object(
            "T::S::Queue q",
            json!({}),
            &json!({"arn": "arn:queue:1", "tier": "STANDARD_TIER"}),
            Some(&[]),
        ),
        object(
            "T::S::Policy p",
            json!({"text": "[arn:queue:1/*, arn:queue:12]", "tier": "STANDARD_TIER"}),
            &json!({}),
            Some(&[0]),
        ),
    ];
    assert_eq!(linked(&objects)[1], json!({"text": "[${q.arn}/*, arn:queue:12]", "tier": "STANDARD_TIER"}));
}

#[test]
fn a_secret_is_a_reference_or_a_placeholder() {
    let mut password = object("T::R::Password pw", json!({}), &json!({"id": "none"}), Some(&[]));
    password.secrets = vec![("result".to_owned(), Secret::new("correct horse".to_owned()))];
    let declaration = json!({"a": "correct horse", "url": "u:correct horse@h", "pins": [1], "mode": "none"});
    let mut user = object("T::R::User u", declaration, &json!({}), Some(&[0]));
    user.secret_paths = vec![Path::of(["pins"])];
    assert_eq!(
        linked(&[password, user])[1],
        json!({"a": "${pw.result}", "url": "(secret)", "pins": ["(secret)"], "mode": "none"})
    );
}

#[test]
fn a_secret_inside_a_string_is_embedded_unless_the_rest_may_be_secret_too() {
    let pair = |text: &str| {
        let mut password = object("T::R::Password pw", json!({}), &json!({"id": "none"}), Some(&[]));
        password.secrets = vec![("result".to_owned(), Secret::new("correct horse".to_owned()))];
        let mut user = object("T::R::File f", json!({"text": text}), &json!({}), Some(&[0]));
        user.secret_paths = vec![Path::of(["text"])];
        [password, user]
    };
    for text in [
        "postgres://app:PW@db:5432/shop",
        "PASSWORD=PW\n",
        r#"{"db":{"password":"PW","user":"app"}}"#,
        "PW\n",
    ] {
        let linked = linked(&pair(&text.replace("PW", "correct horse")));
        assert_eq!(linked[1], json!({"text": text.replace("PW", "${pw.result}")}));
    }
    for text in [
        "a=PW\nb=hunter2",
        "postgres://app:PW@db/shop?token=t",
        "a=PW\nb=aGk=",
        "b=aGk= a=PW",
        "correct%20horse",
        "postgres://root:PW@db/shop",
        "postgres://app:PW@vault/shop",
        "user=root password=PW",
    ] {
        let objects = pair(&text.replace("PW", "correct horse"));
        assert_eq!(linked(&objects)[1]["text"], "(secret)", "{text}");
        let mut linker = Linker::new(&objects, &"p".into(), "s");
        linker.declarations();
        assert_eq!(
            linker.unfollowed(),
            [Unfollowed { object: 1, path: Path::of(["text"]), source: "pw".into() }]
        );
    }
}

#[test]
fn only_dependencies_that_nothing_implies_are_listed() {
    let of =
        |label: &str, on| object(&format!("T::A::B {label}"), json!({}), &json!({"id": label}), Some(on));
    let linked = linked(&[of("c", &[1, 2]), of("a", &[]), of("b", &[1])]);
    assert_eq!(linked, [json!({"depends_on": ["${b}"]}), json!({}), json!({"depends_on": ["${a}"]})]);
}

#[test]
fn without_dependencies_only_ids_are_linked_and_never_in_a_cycle() {
    let group = |label: &str, own: &str, other: &str| {
        let declaration = json!({"name": label, "peers": [other, own], "note": "a"});
        object(&format!("T::Net::Group {label}"), declaration, &json!({"id": own}), None)
    };
    let linked = linked(&[group("a", "sg-111111", "sg-222222"), group("b", "sg-222222", "sg-111111")]);
    assert_eq!(linked[0], json!({"name": "a", "peers": ["${b.id}", "sg-111111"], "note": "a"}));
    assert_eq!(linked[1], json!({"name": "b", "peers": ["sg-111111", "sg-222222"], "note": "a"}));
}
