//! The schema messages, and their conversion to the schema model.

use super::Protocol;
use super::messages::Diagnostic;
use crate::schema::{
    Attribute, AttributeKind, Block, Capabilities, IdentityAttribute, IdentitySchema, NestedBlock, Nesting,
    ProviderSchema, Type, TypeSchema,
};
use crate::value::Malformed;
use prost::Message;
use std::collections::BTreeMap;

/// The deepest nesting of blocks that is accepted. The deepest known, in AWS's firewall rules, is under 20.
const MAX_DEPTH: usize = 28;

#[derive(Clone, PartialEq, Message)]
pub(crate) struct SchemaResponse {
    #[prost(message, optional, tag = "1")]
    pub(crate) provider: Option<SchemaMessage>,
    #[prost(btree_map = "string, message", tag = "2")]
    pub(crate) resources: BTreeMap<String, SchemaMessage>,
    #[prost(btree_map = "string, message", tag = "3")]
    pub(crate) data_sources: BTreeMap<String, SchemaMessage>,
    #[prost(message, repeated, tag = "4")]
    pub(crate) diagnostics: Vec<Diagnostic>,
    #[prost(message, optional, tag = "6")]
    pub(crate) capabilities: Option<Capabilities>,
    #[prost(btree_map = "string, message", tag = "9")]
    pub(crate) lists: BTreeMap<String, SchemaMessage>,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct IdentitySchemasResponse {
    #[prost(btree_map = "string, message", tag = "1")]
    pub(crate) schemas: BTreeMap<String, IdentitySchemaMessage>,
    #[prost(message, repeated, tag = "2")]
    pub(crate) diagnostics: Vec<Diagnostic>,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct SchemaMessage {
    #[prost(int64, tag = "1")]
    pub(crate) version: i64,
    #[prost(message, optional, tag = "2")]
    pub(crate) block: Option<BlockMessage>,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct IdentitySchemaMessage {
    #[prost(int64, tag = "1")]
    pub(crate) version: i64,
    #[prost(message, repeated, tag = "2")]
    pub(crate) attributes: Vec<IdentityAttributeMessage>,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct IdentityAttributeMessage {
    #[prost(string, tag = "1")]
    pub(crate) name: String,
    #[prost(bytes = "vec", tag = "2")]
    pub(crate) value_type: Vec<u8>,
    #[prost(bool, tag = "3")]
    pub(crate) required_for_import: bool,
}

/// The attributes stay encoded, because the two protocols give their field 10 different types.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct BlockMessage {
    #[prost(bytes = "vec", repeated, tag = "2")]
    pub(crate) attributes: Vec<Vec<u8>>,
    #[prost(message, repeated, tag = "3")]
    pub(crate) blocks: Vec<NestedBlockMessage>,
    #[prost(string, tag = "4")]
    pub(crate) description: String,
    #[prost(bool, tag = "6")]
    pub(crate) deprecated: bool,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct NestedBlockMessage {
    #[prost(string, tag = "1")]
    pub(crate) name: String,
    #[prost(message, optional, tag = "2")]
    pub(crate) block: Option<BlockMessage>,
    #[prost(int32, tag = "3")]
    pub(crate) nesting: i32,
    #[prost(int64, tag = "4")]
    pub(crate) min_items: i64,
    #[prost(int64, tag = "5")]
    pub(crate) max_items: i64,
}

/// The fields that both protocols have.
#[derive(Clone, PartialEq, Message)]
#[expect(clippy::struct_excessive_bools, reason = "the protocol's fields")]
struct AttributeMessage {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(bytes = "vec", tag = "2")]
    value_type: Vec<u8>,
    #[prost(string, tag = "3")]
    description: String,
    #[prost(bool, tag = "4")]
    required: bool,
    #[prost(bool, tag = "5")]
    optional: bool,
    #[prost(bool, tag = "6")]
    computed: bool,
    #[prost(bool, tag = "7")]
    sensitive: bool,
    #[prost(bool, tag = "9")]
    deprecated: bool,
}

#[derive(Clone, PartialEq, Message)]
struct AttributeIn5 {
    #[prost(bool, tag = "10")]
    write_only: bool,
    #[prost(string, tag = "11")]
    deprecation_message: String,
}

#[derive(Clone, PartialEq, Message)]
struct AttributeIn6 {
    #[prost(message, optional, tag = "10")]
    nested: Option<ObjectMessage>,
    #[prost(bool, tag = "11")]
    write_only: bool,
    #[prost(string, tag = "12")]
    deprecation_message: String,
}

#[derive(Clone, PartialEq, Message)]
struct ObjectMessage {
    #[prost(bytes = "vec", repeated, tag = "1")]
    attributes: Vec<Vec<u8>>,
    #[prost(int32, tag = "3")]
    nesting: i32,
}

/// Joins a provider's two schema responses.
pub(crate) fn provider_schema(
    protocol: Protocol,
    mut response: SchemaResponse,
    mut identities: IdentitySchemasResponse,
) -> Result<ProviderSchema, Malformed> {
    let top = |message: Option<SchemaMessage>| {
        block(protocol, message.and_then(|message| message.block).unwrap_or_default(), 0)
    };
    let type_schema = |name: &str, message: SchemaMessage| {
        let version = message.version;
        let block =
            top(Some(message)).map_err(|error| Malformed(format!("the schema of `{name}`: {error}")))?;
        Ok(TypeSchema { version, block, identity: None, list: None })
    };
    let mut schema = ProviderSchema {
        provider: top(response.provider)?,
        capabilities: response.capabilities.unwrap_or_default(),
        ..ProviderSchema::default()
    };
    // The older SDK calls a setting required only while its variable is unset, so the provider must check that itself.
    for setting in schema.provider.attributes.values_mut() {
        setting.optional |= std::mem::take(&mut setting.required);
    }
    for (name, message) in response.resources {
        let mut resource = type_schema(&name, message)?;
        resource.identity = identities.schemas.remove(&name).map(identity).transpose()?;
        resource.list = response.lists.remove(&name).map(|list| top(Some(list))).transpose()?;
        schema.resources.insert(name, resource);
    }
    for (name, message) in response.data_sources {
        let data_source = type_schema(&name, message)?;
        schema.data_sources.insert(name, data_source);
    }
    Ok(schema)
}

fn identity(message: IdentitySchemaMessage) -> Result<IdentitySchema, Malformed> {
    let attributes = message.attributes.into_iter().map(|part| {
        let value_type = Type::parse(&part.value_type).map_err(malformed)?;
        Ok((part.name, IdentityAttribute { value_type, required_for_import: part.required_for_import }))
    });
    Ok(IdentitySchema { version: message.version, attributes: attributes.collect::<Result<_, _>>()? })
}

/// Converts a block that is nested `depth` deep.
fn block(protocol: Protocol, message: BlockMessage, depth: usize) -> Result<Block, Malformed> {
    if depth > MAX_DEPTH {
        return Err(Malformed(format!("blocks are nested more than {MAX_DEPTH} deep")));
    }
    let attributes = message.attributes.iter().map(|bytes| attribute(protocol, bytes, depth));
    let blocks = message.blocks.into_iter().map(|nested| {
        let converted = NestedBlock {
            nesting: nesting(nested.nesting)?,
            block: block(protocol, nested.block.unwrap_or_default(), depth + 1)?,
            min_items: u64::try_from(nested.min_items).unwrap_or(0),
            max_items: u64::try_from(nested.max_items).unwrap_or(0),
        };
        Ok((nested.name, converted))
    });
    Ok(Block {
        attributes: attributes.collect::<Result<_, _>>()?,
        blocks: blocks.collect::<Result<_, _>>()?,
        description: message.description,
        deprecated: message.deprecated,
    })
}

/// Decodes an attribute, and returns it with its name. It is decoded twice: for the fields that both protocols share,
/// and for those in which they differ.
fn attribute(protocol: Protocol, bytes: &[u8], depth: usize) -> Result<(String, Attribute), Malformed> {
    let common = AttributeMessage::decode(bytes).map_err(malformed)?;
    let own = match protocol {
        Protocol::V6 => AttributeIn6::decode(bytes).map_err(malformed)?,
        Protocol::V5 => {
            let AttributeIn5 { write_only, deprecation_message } =
                AttributeIn5::decode(bytes).map_err(malformed)?;
            AttributeIn6 { nested: None, write_only, deprecation_message }
        }
    };
    let kind = match own.nested {
        None => AttributeKind::Plain(Type::parse(&common.value_type).map_err(malformed)?),
        Some(object) => {
            let members = BlockMessage { attributes: object.attributes, ..BlockMessage::default() };
            let block = block(protocol, members, depth + 1)?;
            AttributeKind::Nested(NestedBlock {
                nesting: nesting(object.nesting)?,
                block,
                min_items: 0,
                max_items: 0,
            })
        }
    };
    let attribute = Attribute {
        kind,
        description: common.description,
        required: common.required,
        optional: common.optional,
        computed: common.computed,
        sensitive: common.sensitive,
        write_only: own.write_only,
        deprecated: common.deprecated,
        deprecation_message: own.deprecation_message,
    };
    Ok((common.name, attribute))
}

fn nesting(number: i32) -> Result<Nesting, Malformed> {
    match number {
        1 => Ok(Nesting::Single),
        2 => Ok(Nesting::List),
        3 => Ok(Nesting::Set),
        4 => Ok(Nesting::Map),
        5 => Ok(Nesting::Group),
        _ => Err(Malformed(format!("a block has the unknown nesting {number}"))),
    }
}

fn malformed(error: impl std::fmt::Display) -> Malformed {
    Malformed(error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::value::config::from_declaration;

    #[test]
    fn a_required_setting_may_be_left_to_a_variable_and_a_required_attribute_may_not() {
        let token = AttributeMessage {
            name: "token".to_owned(),
            value_type: br#""string""#.to_vec(),
            required: true,
            ..AttributeMessage::default()
        };
        let block = BlockMessage { attributes: vec![token.encode_to_vec()], ..BlockMessage::default() };
        let message = SchemaMessage { version: 0, block: Some(block) };
        let response = SchemaResponse {
            provider: Some(message.clone()),
            resources: [("thing".to_owned(), message)].into(),
            ..SchemaResponse::default()
        };
        let schema =
            provider_schema(Protocol::V5, response, IdentitySchemasResponse::default()).expect("a schema");
        let accepts = |block: &Block, declared| from_declaration(block, &declared, &[], &|_| false).is_ok();
        assert!(accepts(&schema.provider, serde_json::json!({})));
        assert!(accepts(&schema.provider, serde_json::json!({"token": "t"})));
        assert!(!accepts(&schema.resources["thing"].block, serde_json::json!({})));
    }
}
