//! A package whose values are not sent as they are declared: tags, transformations, write-only strings.

use super::Package;

const SCHEMA: &str = r#"
module shaped

import "@formae/formae.pkl"

open class Tag {
  hidden key: String
  hidden value: Any

  fixed Key: String = key
  fixed Value: Any = value
}

abstract class Auth {
  hidden fixed type: String
  fixed Type: String = type
}

class Anonymous extends Auth {
  fixed type = "Anonymous"
}

class Profile extends Auth {
  fixed type = "Profile"
  hidden name: String?
  fixed Name: String? = name
}

class Config {
  hidden fixed type: String = "SHAPED"

  @formae.ConfigFieldHint
  url: String
  hidden auth: Auth
  hidden lifetime: Int?

  fixed Type: String = type
  fixed Url: String = url
  fixed Auth: Auth = auth
  fixed TTL: Int? = lifetime
}

class Login extends formae.SubResource {
  user: String

  @formae.FieldHint { writeOnly = true }
  password: String(length > 20)
}

@formae.ResourceHint { type = "SHAPED::Test::Zone"; identifier = "name" }
class Zone extends formae.Resource {
  @formae.FieldHint {
    createOnly = true
    outputTransformation = (it) -> if (it.endsWith(".")) it else it + "."
  }
  name: String

  @formae.FieldHint { createOnly = true; outputTransformation = (it) -> "zones/" + it }
  parent: String?

  @formae.FieldHint { outputTransformation = (it) -> it.toUnit("s").value }
  timeout: Duration?

  @formae.FieldHint
  tags: Listing<Tag>?

  @formae.FieldHint { outputTransformation = formae.transform.capitalizeMemberKeys }
  filters: Listing<Tag>?

  @formae.FieldHint
  owner: formae.Tag?

  @formae.FieldHint
  logins: Listing<Login>?
}

@formae.ResourceHint { type = "SHAPED::Test::Disk"; identifier = "id" }
class Disk extends formae.Resource {
  @formae.FieldHint { createOnly = true }
  size: Int = 10
}
"#;

const FORMA: &str = r#"
amends "@formae/forma.pkl"

import "@formae/formae.pkl"
import "schema/shaped.pkl"

forma {
  new formae.Stack { label = "main" }
  new formae.Target {
    label = "place"
    config = new shaped.Config {
      url = "https://example.test"
      auth = new shaped.Profile { name = "dev" }
      lifetime = 60
    }
  }
  new shaped.Zone {
    label = "zone"
    name = "example.test"
    timeout = 2.min
    tags { new { key = "team"; value = "red" } }
    filters { new { key = "tier"; value = 1 } }
    owner { key = "name"; value = "ops" }
    logins { new { user = "old"; keepStored { "password" } } }
  }
}
"#;

pub(super) fn package() -> Package {
    let package = Package::new("shaped");
    package.write("shaped.pkl", SCHEMA);
    package.write_forma(FORMA);
    package
}
