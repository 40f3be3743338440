resources:
  T: { type: target, properties: { namespace: POSTGRES, config: { Host: /nonexistent, User: postgres } } }
  Role:
    type: POSTGRES::Server::Role
    target: T
    properties: { name: a }
  Database:
    type: POSTGRES::Server::Database
    target: T
    properties: { name: a }
  Schema:
    type: POSTGRES::Database::Schema
    target: T
    properties: { database: d, name: a }
  Extension:
    type: POSTGRES::Database::Extension
    target: T
    properties: { database: d, name: a }
  Publication:
    type: POSTGRES::Database::Publication
    target: T
    properties: { database: d, name: a }
  Grant:
    type: POSTGRES::Database::Grant
    target: T
    properties: { database: d, objectType: SCHEMA, object: s, role: r, privileges: [USAGE] }
  GrantOnAll:
    type: POSTGRES::Database::GrantOnAll
    target: T
    properties: { database: d, schema: s, objectType: TABLES, role: r, privileges: [SELECT] }
  DefaultPrivileges:
    type: POSTGRES::Database::DefaultPrivileges
    target: T
    properties: { database: d, owner: o, objectType: TABLES, role: r, privileges: [SELECT] }
  Table:
    type: POSTGRES::Database::Table
    target: T
    properties: { database: d, schema: s, name: a, columns: [{ name: c, type: text }] }
  Function:
    type: POSTGRES::Database::Function
    target: T
    properties: { database: d, schema: s, name: a, language: sql, returns: integer, body: SELECT 1 }
