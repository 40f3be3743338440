//! The address of objects inside a group, in Terraform's syntax: `module.net["eu"].aws_subnet.public[0]`.
//!
//! A group is a resource that stands for many objects, such as a module call.

use std::fmt::{self, Write as _};

/// The key of one instance of a resource or a module.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum AddressKey {
    /// A position, as `count` gives.
    Index(u64),
    /// A name, as `for_each` gives.
    Name(String),
}

/// The name of a resource or a module, with the key of one of its instances.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct AddressPart {
    /// The name. That of a resource begins with its type and a dot.
    pub name: String,
    /// The key.
    pub key: Option<AddressKey>,
}

/// The address of an object, of a resource or of a nested module. Without its last key it stands for all instances.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct ObjectAddress {
    /// The nested modules, from the outside in.
    pub modules: Vec<AddressPart>,
    /// The resource; `None` in the address of a module.
    pub resource: Option<AddressPart>,
    /// The key of an object that was replaced, and still has to be deleted.
    pub deposed: Option<String>,
}

impl ObjectAddress {
    /// Reads an address; `None` if the text is not one. Data sources have no objects, and so no address.
    pub fn parse(text: &str) -> Option<Self> {
        let mut address = Self::default();
        let mut rest = text;
        loop {
            let first = identifier(&mut rest)?;
            rest = rest.strip_prefix('.')?;
            let name = identifier(&mut rest)?;
            let key = if rest.starts_with('[') { Some(key(&mut rest)?) } else { None };
            if first != "module" {
                address.resource = Some(AddressPart { name: format!("{first}.{name}"), key });
                break;
            }
            address.modules.push(AddressPart { name: name.to_owned(), key });
            if rest.is_empty() {
                break;
            }
            rest = rest.strip_prefix('.')?;
        }
        if !rest.is_empty() {
            address.deposed = Some(rest.strip_prefix(" (deposed ")?.strip_suffix(')')?.to_owned());
        }
        Some(address)
    }

    /// The ways to read a text as `CALL/ADDRESS`. Both the name of a call and a key may contain slashes.
    pub fn splits(text: &str) -> impl Iterator<Item = (&str, Self)> {
        text.match_indices('/').filter_map(|(at, _)| Some((&text[..at], Self::parse(&text[at + 1..])?)))
    }

    /// The type of its resource.
    pub fn resource_type(&self) -> Option<&str> {
        Some(self.resource.as_ref()?.name.split_once('.')?.0)
    }

    /// Whether it could be the address of a provider's object. `notes.txt` could not: a type begins with the name of its
    /// provider and an underscore.
    pub fn is_plausible(&self) -> bool {
        self.resource_type().is_none_or(|name| name.contains('_'))
    }

    /// Whether it stands for the object at an address, alone or among others.
    pub fn selects(&self, object: &Self) -> bool {
        let matches = |own: &AddressPart, other: &AddressPart| {
            own.name == other.name && (own.key.is_none() || own == other)
        };
        if let Some(resource) = &self.resource {
            return self.modules == object.modules
                && object.resource.as_ref().is_some_and(|other| matches(resource, other))
                && (self.deposed.is_none() || self.deposed == object.deposed);
        }
        let Some((last, outer)) = self.modules.split_last() else { return false };
        object.modules.starts_with(outer)
            && object.modules.get(outer.len()).is_some_and(|other| matches(last, other))
    }

    /// The address that a [selected](Self::selects) object has once this address has become `new`. `None` if one is that of
    /// a module and the other is not, or if `new` has a key and this stands for instances that have keys of their own.
    pub fn moved(&self, object: &Self, new: &Self) -> Option<Self> {
        let renamed = |old: &AddressPart, own: &AddressPart, new: &AddressPart| {
            // An address without a key moves all instances, and each keeps its own key.
            let keeps_key = old.key.is_none() && own.key.is_some();
            if keeps_key && new.key.is_some() {
                return None;
            }
            let key = if keeps_key { own.key.clone() } else { new.key.clone() };
            Some(AddressPart { name: new.name.clone(), key })
        };
        let mut moved = object.clone();
        match (&self.resource, &new.resource) {
            (Some(old), Some(resource)) => {
                moved.modules.clone_from(&new.modules);
                moved.resource = Some(renamed(old, object.resource.as_ref()?, resource)?);
            }
            (None, None) => {
                let depth = self.modules.len().checked_sub(1)?;
                let (last, outer) = new.modules.split_last()?;
                moved.modules = outer.to_vec();
                moved.modules.push(renamed(&self.modules[depth], object.modules.get(depth)?, last)?);
                moved.modules.extend_from_slice(&object.modules[depth + 1..]);
            }
            _ => return None,
        }
        Some(moved)
    }
}

/// Takes a name from the start of a text.
fn identifier<'t>(rest: &mut &'t str) -> Option<&'t str> {
    let is_inside = |character: char| character.is_alphanumeric() || character == '_' || character == '-';
    let (name, after) = rest.split_at(rest.find(|character| !is_inside(character)).unwrap_or(rest.len()));
    *rest = after;
    name.starts_with(|first: char| first.is_alphabetic() || first == '_').then_some(name)
}

/// Takes a key in brackets from the start of a text.
fn key(rest: &mut &str) -> Option<AddressKey> {
    let inside = rest.strip_prefix('[')?;
    let Some(quoted) = inside.strip_prefix('"') else {
        let (digits, after) = inside.split_once(']')?;
        *rest = after;
        // `parse` would accept a leading plus sign.
        return if digits.starts_with('+') { None } else { digits.parse().ok().map(AddressKey::Index) };
    };
    let mut name = String::new();
    let mut characters = quoted.chars();
    loop {
        match characters.next()? {
            '"' => break,
            '\\' => name.push(escaped(&mut characters)?),
            character => name.push(character),
        }
    }
    *rest = characters.as_str().strip_prefix(']')?;
    // HCL escapes the start of an interpolation or a directive by doubling its first character.
    Some(AddressKey::Name(name.replace("$${", "${").replace("%%{", "%{")))
}

/// The character that follows a backslash, as HCL or JSON writes it.
fn escaped(characters: &mut std::str::Chars<'_>) -> Option<char> {
    let length = match characters.next()? {
        'n' => return Some('\n'),
        'r' => return Some('\r'),
        't' => return Some('\t'),
        'b' => return Some('\u{8}'),
        'f' => return Some('\u{c}'),
        literal @ ('"' | '\\') => return Some(literal),
        'u' => 4,
        'U' => 8,
        _ => return None,
    };
    let digits: String = characters.take(length).collect();
    char::from_u32(u32::from_str_radix(&digits, 16).ok().filter(|_| !digits.starts_with('+'))?)
}

impl fmt::Display for AddressPart {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.name)?;
        let name = match &self.key {
            None => return Ok(()),
            Some(AddressKey::Index(index)) => return write!(formatter, "[{index}]"),
            Some(AddressKey::Name(name)) => name.replace("${", "$${").replace("%{", "%%{"),
        };
        formatter.write_str("[\"")?;
        for character in name.chars() {
            match character {
                '\n' => formatter.write_str("\\n")?,
                '\r' => formatter.write_str("\\r")?,
                '\t' => formatter.write_str("\\t")?,
                '"' | '\\' => write!(formatter, "\\{character}")?,
                _ if character.is_control() => write!(formatter, "\\u{:04x}", u32::from(character))?,
                _ => formatter.write_char(character)?,
            }
        }
        formatter.write_str("\"]")
    }
}

impl fmt::Display for ObjectAddress {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let modules = self.modules.iter().map(|module| format!("module.{module}"));
        let parts: Vec<String> = modules.chain(self.resource.iter().map(ToString::to_string)).collect();
        formatter.write_str(&parts.join("."))?;
        self.deposed.as_ref().map_or(Ok(()), |key| write!(formatter, " (deposed {key})"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(text: &str) -> ObjectAddress {
        ObjectAddress::parse(text).expect("an address")
    }

    #[test]
    fn an_address_is_written_as_it_is_read() {
        for text in [
            "a_b.c",
            "module.m",
            r#"module.m["x\".y/z]"].module.n[0].a_b.c-d["$${e} \\ \n ü"]"#,
            "a_b.c[1] (deposed 0a1b2c3d)",
        ] {
            assert_eq!(address(text).to_string(), text);
        }
        assert_eq!(address(r#"a_b.c["\u00fc"]"#), address(r#"a_b.c["ü"]"#));
    }

    #[test]
    fn other_texts_are_no_addresses() {
        for text in ["", "a_b", "a_b.c.d", "a_b.c[x]", "a_b.c[-1]", "a_b.c[\"x]", "data.a_b.c", "module.m."] {
            assert_eq!(ObjectAddress::parse(text), None, "{text}");
        }
    }

    #[test]
    fn slashes_in_the_call_and_in_a_key_are_told_apart() {
        let splits: Vec<_> = ObjectAddress::splits(r#"shop/net["a/b"]/a_b.c["d/e_f.g"]"#).collect();
        assert_eq!(splits, [(r#"shop/net["a/b"]"#, address(r#"a_b.c["d/e_f.g"]"#))]);
    }

    #[test]
    fn only_the_last_key_may_be_left_out() {
        let object = address("module.m[0].a_b.c[1] (deposed 1)");
        for (selector, expected) in [
            ("module.m", true),
            ("module.m[0].a_b.c", true),
            ("module.m[0].a_b.c[1]", true),
            ("module.m[1]", false),
            ("module.m.a_b.c", false),
            (r#"module.m[0].a_b.c["1"]"#, false),
            ("module.m[0].a_b.c[1] (deposed 2)", false),
            ("a_b.c", false),
        ] {
            assert_eq!(address(selector).selects(&object), expected, "{selector}");
        }
    }

    #[test]
    fn a_move_keeps_the_keys_that_its_source_does_not_name() {
        for (old, object, new, expected) in [
            ("a_b.c", "a_b.c[1]", "module.m.a_b.d", Some("module.m.a_b.d[1]")),
            ("a_b.c", "a_b.c", "a_b.c[0]", Some("a_b.c[0]")),
            ("a_b.c[1]", "a_b.c[1]", "a_b.d", Some("a_b.d")),
            ("a_b.c", "a_b.c[1]", "a_b.d[0]", None),
            ("module.m", "module.m[2].module.n.a_b.c", "module.o", Some("module.o[2].module.n.a_b.c")),
            ("module.m", "module.m.a_b.c", "a_b.c", None),
        ] {
            assert_eq!(
                address(old).moved(&address(object), &address(new)),
                expected.map(address),
                "{old} {new}"
            );
        }
    }

    #[test]
    fn an_escape_has_no_sign() {
        assert!(ObjectAddress::parse(r#"a.b["\u+041"]"#).is_none());
    }
}
