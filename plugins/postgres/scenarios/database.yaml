parameters:
  Host: { type: string, default: /var/run/postgresql, description: "Where the server is: a host, or a directory of sockets." }
  User: { type: string, default: postgres, description: "As whom to connect: a superuser." }
  Password: { type: string, default: not asked for, description: "Their password, if the server asks for one." }
  RunId: { type: string, description: What tells runs at one server apart. }

resources:
  Server:
    type: target
    properties:
      namespace: POSTGRES
      config: { Type: POSTGRES, Host: { param: Host }, User: { param: User }, Password: { param: Password } }
    metadata: { contracts: { secrets: [Password] } }
  Owner:
    type: POSTGRES::Server::Role
    target: Server
    properties: { name: { sub: "try_owner_${RunId}" } }
  Reader:
    type: POSTGRES::Server::Role
    target: Server
    properties: { name: { sub: "try_reader_${RunId}" } }
  Shop:
    type: POSTGRES::Server::Database
    target: Server
    properties: { name: { sub: "try_inside_${RunId}" }, template: template0 }
  App:
    type: POSTGRES::Database::Schema
    target: Server
    properties: { database: { ref: Shop }, name: "a.b/c\"d", owner: { ref: Owner }, comment: one }
    metadata: { contracts: { text: comment, siblings: [{ database: { ref: Shop }, name: other }] } }
  Citext:
    type: POSTGRES::Database::Extension
    target: Server
    depends_on: [App]
    properties: { database: { ref: Shop }, name: citext, schema: public }
  Orders:
    type: POSTGRES::Database::Table
    target: Server
    depends_on: [App]
    properties:
      database: { ref: Shop }
      schema: "a.b/c\"d"
      name: orders
      columns:
        - { name: id, type: bigint, nullable: false, identity: ALWAYS }
        - { name: customer, type: text, nullable: false }
        - { name: total, type: "numeric(10,2)", nullable: false, default: "0" }
      primaryKey: { name: orders_pkey, columns: [id] }
      checks: [{ name: positive, expression: "(total >= (0)::numeric)" }]
      indexes:
        - { name: orders_by, keys: [{ name: customer, descending: true }], unique: false, method: btree, nullsNotDistinct: false }
      comment: all of them
    metadata:
      contracts:
        text: comment
        siblings:
          - { database: { ref: Shop }, schema: "a.b/c\"d", name: other, columns: [{ name: a, type: integer, nullable: true }] }
  Count:
    type: POSTGRES::Database::Function
    target: Server
    depends_on: [App]
    properties:
      database: { ref: Shop }
      schema: "a.b/c\"d"
      name: add up
      arguments: [{ name: a, type: integer, mode: IN }]
      returns: bigint
      language: sql
      body: SELECT a + 1
      volatility: STABLE
    metadata: { contracts: {} }
  Select:
    type: POSTGRES::Database::Grant
    target: Server
    depends_on: [Orders]
    properties:
      database: { ref: Shop }
      objectType: TABLE
      schema: "a.b/c\"d"
      object: orders
      role: { ref: Reader }
      privileges: [SELECT, UPDATE]
    metadata:
      contracts:
        siblings:
          - { database: { ref: Shop }, objectType: SCHEMA, object: "a.b/c\"d", role: { ref: Reader }, privileges: [USAGE] }
  Auditor:
    type: POSTGRES::Server::Role
    target: Server
    properties: { name: { sub: "try auditor ${RunId}" } }
  Everything:
    type: POSTGRES::Database::GrantOnAll
    target: Server
    depends_on: [Orders]
    properties:
      database: { ref: Shop }
      schema: "a.b/c\"d"
      objectType: TABLES
      role: { ref: Auditor }
      privileges: [SELECT]
    metadata: { contracts: {} }
  Later:
    type: POSTGRES::Database::DefaultPrivileges
    target: Server
    depends_on: [App]
    properties:
      database: { ref: Shop }
      owner: { ref: Owner }
      schema: "a.b/c\"d"
      objectType: TABLES
      role: { ref: Reader }
      privileges: [INSERT, SELECT]
    metadata:
      contracts:
        siblings:
          - { database: { ref: Shop }, owner: { ref: Owner }, objectType: TYPES, role: { ref: Reader }, privileges: [USAGE] }
  Feed:
    type: POSTGRES::Database::Publication
    target: Server
    depends_on: [Orders]
    properties:
      database: { ref: Shop }
      name: feed ☃
      tables: [{ schema: "a.b/c\"d", name: orders }]
      publish: [insert, update]
      comment: some
    metadata: { contracts: { text: comment, siblings: [{ database: { ref: Shop }, name: all, allTables: true }] } }
