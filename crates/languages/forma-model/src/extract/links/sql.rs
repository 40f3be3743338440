//! Orders the objects of a database by the names in their SQL, where no reference can stand: a default that calls a
//! function, a function that reads a table, or a grant on a column's sequence. It also orders objects and their privileges.

use super::{Linkable, Linker, beside, select};
use formwork_core_model::reserved::REQUIRES;
use formwork_core_model::{ExtractFact, Json, PluginHints, SqlFact};
use std::collections::BTreeMap;

/// A target, a database, a schema and a name.
type FullName = [String; 4];

/// The objects that bring each name into being. Overloaded functions share one.
type Providers = BTreeMap<FullName, Vec<usize>>;

/// The name under which a schema's extensions are listed. No object has it.
const EXTENSIONS: &str = "";

/// A name in SQL, with its schema if it has one.
#[derive(Debug, PartialEq, Eq)]
struct Name {
    schema: Option<String>,
    name: String,
}

/// The dependencies that no reference implies, each as an object and the one that it needs.
pub(super) fn dependencies(
    linker: &mut Linker<'_>,
    users: &[usize],
    hints: &PluginHints,
) -> Vec<(usize, usize)> {
    let objects = linker.objects;
    let providers = providers(objects, hints);
    let mut found = Vec::new();
    // Written SQL comes last, since any of its words may be a column or a variable, and must not displace a real need.
    for is_written in [false, true] {
        for &user in users {
            let object = &objects[user];
            let own_schema = text(&object.properties, "schema");
            for Name { schema, name } in used_names(object, hints, is_written) {
                let is_certain = !is_written || schema.as_deref() == Some(own_schema);
                let schema = schema.as_deref().unwrap_or(own_schema);
                let mut needed = providers.get(&full_name(object, schema, &name));
                if needed.is_none() && is_certain {
                    needed = providers.get(&full_name(object, schema, EXTENSIONS));
                    if needed.is_some() {
                        let note = format!(
                            "It needs `{schema}.{name}`. Unless an extension creates that, do so and apply again."
                        );
                        linker.notes.insert((user, note));
                    } else {
                        linker.note_missing(user, &format!("{schema}.{name}"));
                    }
                }
                for &on in needed.into_iter().flatten() {
                    if add_dependency(linker, user, on, is_written) {
                        found.push((user, on));
                    }
                }
            }
        }
    }
    let mut order = privilege_order(objects, users, &providers, hints);
    for &user in users {
        order.extend(required(objects, &objects[user]).map(|on| (user, on)));
    }
    order.retain(|&(user, on)| add_dependency(linker, user, on, false));
    found.extend(order);
    found
}

/// Orders two objects, and returns whether that needs a new dependency. A doubtful one that closes a cycle gets no comment.
fn add_dependency(linker: &mut Linker<'_>, user: usize, on: usize, is_doubtful: bool) -> bool {
    if linker.order.has_path(user, on) {
        return false;
    }
    if is_doubtful { linker.order.add(user, on) } else { linker.try_order(user, on) }
}

/// The objects that one [requires](REQUIRES) in its database, as an extension may others.
fn required<'a>(objects: &'a [Linkable], user: &'a Linkable) -> impl Iterator<Item = usize> + 'a {
    user.properties[REQUIRES].as_array().into_iter().flatten().filter_map(move |name| {
        objects.iter().position(|other| {
            other.type_name == user.type_name
                && other.properties["name"] == *name
                && full_name(other, "", "") == full_name(user, "", "")
        })
    })
}

/// The objects that each one must follow for its privileges to come out as they are.
fn privilege_order(
    objects: &[Linkable],
    users: &[usize],
    providers: &Providers,
    hints: &PluginHints,
) -> Vec<(usize, usize)> {
    let mut grants: BTreeMap<(FullName, &str), Vec<usize>> = BTreeMap::new();
    for (position, grant) in objects.iter().enumerate() {
        if !grant.origin.is_unreachable && sql_facts(grant, hints).contains(&&SqlFact::Grant) {
            let [schema, name, role] = ["schema", "object", "role"].map(|key| text(&grant.properties, key));
            grants.entry((full_name(grant, schema, name), role)).or_default().push(position);
        }
    }
    let mut order = Vec::new();
    for &user in users {
        let object = &objects[user];
        let [schema, owner, role] = ["schema", "owner", "role"].map(|key| text(&object.properties, key));
        let facts = sql_facts(object, hints);
        // Unless a superuser does it, an object can be given only to a role that may create it in its schema.
        if facts.contains(&&SqlFact::Named) {
            let on_schema = grants.get(&(full_name(object, "", schema), owner));
            order.extend(on_schema.into_iter().flatten().map(|grant| (user, *grant)));
        }
        // Default privileges must not reach an object that lacks them. A grant to their role would replace them.
        for fact in
            facts.iter().filter(|fact| matches!(fact, SqlFact::Defaults(_) | SqlFact::SequenceDefaults))
        {
            let first = full_name(object, schema, "");
            let scope = if schema.is_empty() { 2 } else { 3 };
            for (name, makers) in
                providers.range(first.clone()..).take_while(|(name, _)| name[..scope] == first[..scope])
            {
                let maker = &objects[makers[0]];
                let is_reached = match fact {
                    _ if name[3] == EXTENSIONS => true,
                    SqlFact::Defaults(type_name) => {
                        maker.type_name == *type_name && name[3] == text(&maker.properties, "name")
                    }
                    _ => name[3] != text(&maker.properties, "name"),
                };
                if is_reached && grants.get(&(name.clone(), role)).map_or(0, Vec::len) < makers.len() {
                    order.extend(makers.iter().map(|maker| (user, *maker)));
                }
            }
        }
    }
    order
}

fn providers(objects: &[Linkable], hints: &PluginHints) -> Providers {
    let mut providers = Providers::new();
    for (position, object) in objects.iter().enumerate().filter(|(_, object)| !object.origin.is_unreachable) {
        let schema = text(&object.properties, "schema");
        let own = text(&object.properties, "name");
        for fact in sql_facts(object, hints) {
            match fact {
                SqlFact::Named => providers.entry(full_name(object, schema, own)).or_default().push(position),
                SqlFact::Extension => {
                    providers.entry(full_name(object, schema, EXTENSIONS)).or_default().push(position);
                }
                SqlFact::Columns(path) => {
                    // Of the tables that share a sequence in their schema, the first creates it.
                    for sequence in sequences(object, path) {
                        if sequence.schema.is_none_or(|other| other == schema) {
                            let name = full_name(object, schema, &sequence.name);
                            providers.entry(name).or_insert_with(|| vec![position]);
                        }
                    }
                }
                _ => {}
            }
        }
    }
    providers
}

/// The names in an object's written SQL, or else all the other names that it uses.
fn used_names(object: &Linkable, hints: &PluginHints, is_written: bool) -> Vec<Name> {
    let properties = &object.properties;
    let names_at = |path: &str| -> Vec<Name> {
        select(path, properties).into_iter().filter_map(|(_, sql)| sql.as_str()).flat_map(names_in).collect()
    };
    let mut names = Vec::new();
    for fact in sql_facts(object, hints) {
        match (fact, is_written) {
            (SqlFact::Written(path), true) => names.extend(names_at(path)),
            (SqlFact::Printed(path), false) => {
                names.extend(names_at(path).into_iter().filter(|name| name.schema.is_some()));
            }
            (SqlFact::Columns(path), false) => names.extend(sequences(object, path)),
            (SqlFact::Needs(schema, name), false) => {
                for (path, name) in select(name, properties) {
                    let schema = beside(schema, &path).get(properties).and_then(Json::as_str);
                    if let (Some(schema), Some(name)) = (schema, name.as_str()) {
                        names.push(Name { schema: Some(schema.to_owned()), name: name.to_owned() });
                    }
                }
            }
            _ => {}
        }
    }
    names
}

/// The sequences of a table's columns. That of an identity column is assumed to have its first name.
fn sequences(table: &Linkable, columns: &str) -> Vec<Name> {
    let mut found = Vec::new();
    for (_, column) in select(columns, &table.properties) {
        if let Some(rest) = text(column, "default").strip_prefix("nextval('") {
            found.extend(names_in(rest).into_iter().next());
        } else if column["identity"].is_string() {
            let name = format!("{}_{}_seq", text(&table.properties, "name"), text(column, "name"));
            found.push(Name { schema: None, name });
        }
    }
    found
}

/// The identifiers outside the strings and line comments of some SQL, folded as the server does.
fn names_in(sql: &str) -> Vec<Name> {
    let is_in_word = |letter: char| letter.is_alphanumeric() || letter == '_';
    let mut names: Vec<Name> = Vec::new();
    let mut follows_dot = false;
    let mut rest = sql;
    while let Some(first) = rest.chars().next() {
        let tail = &rest[first.len_utf8()..];
        let until = |end: char| tail.split_once(end).unwrap_or((tail, ""));
        let (word, after) = match first {
            '\'' => (String::new(), until('\'').1),
            '-' if tail.starts_with('-') => (String::new(), until('\n').1),
            '"' => (until('"').0.to_owned(), until('"').1),
            _ if is_in_word(first) && !first.is_numeric() => {
                let after = rest.trim_start_matches(is_in_word);
                (rest[..rest.len() - after.len()].to_ascii_lowercase(), after)
            }
            _ => (String::new(), tail),
        };
        rest = after;
        if word.is_empty() {
            follows_dot = false;
            continue;
        }
        match names.last_mut() {
            // The third part of a name is a column.
            Some(last) if follows_dot && last.schema.is_some() => {}
            Some(last) if follows_dot => last.schema = Some(std::mem::replace(&mut last.name, word)),
            _ => names.push(Name { schema: None, name: word }),
        }
        follows_dot = rest.starts_with('.');
        rest = rest.strip_prefix('.').unwrap_or(rest);
    }
    names
}

fn sql_facts<'h>(object: &Linkable, hints: &'h PluginHints) -> Vec<&'h SqlFact> {
    let facts = hints.extract_facts(&object.type_name, &object.properties).into_iter();
    facts.filter_map(|fact| if let ExtractFact::Sql(fact) = fact { Some(fact) } else { None }).collect()
}

/// A name in the database of an object.
fn full_name(object: &Linkable, schema: &str, name: &str) -> FullName {
    [object.origin.target.as_str(), text(&object.properties, "database"), schema, name].map(str::to_owned)
}

fn text<'j>(properties: &'j Json, key: &str) -> &'j str {
    properties[key].as_str().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn strings_comments_and_numbers_have_no_names() {
        let names = names_in("App.\"Next\"('a.b', 1.5) -- it's c.d\n + app.orders.id * total");
        let names: Vec<_> = names.iter().map(|one| (one.schema.as_deref(), one.name.as_str())).collect();
        assert_eq!(names, [(Some("app"), "Next"), (Some("app"), "orders"), (None, "total")]);
    }
}
