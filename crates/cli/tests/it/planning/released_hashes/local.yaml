resources:
  T: { type: target, properties: { namespace: LOCAL, config: { Root: /nonexistent } } }
  File:
    type: LOCAL::FS::File
    target: T
    properties: { path: f, content: a }
  Directory:
    type: LOCAL::FS::Directory
    target: T
    properties: { path: d }
  Symlink:
    type: LOCAL::FS::Symlink
    target: T
    properties: { path: l, pointsTo: f }
  Id:
    type: LOCAL::Random::Id
    target: T
    properties: { byteLength: 8 }
  Password:
    type: LOCAL::Random::Password
    target: T
    properties: { length: 16 }
  PrivateKey:
    type: LOCAL::TLS::PrivateKey
    target: T
    properties: { algorithm: ED25519 }
  SelfSignedCert:
    type: LOCAL::TLS::SelfSignedCert
    target: T
    properties: { validityHours: 1, dnsNames: [a.test], keyId: { ref: PrivateKey } }
