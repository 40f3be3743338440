//! The runtime through its routes, against the scripted provider.

mod world;
