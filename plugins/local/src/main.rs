//! The LOCAL plugin as a program of its own.

fn main() -> std::process::ExitCode {
    formwork_plugin_local::serve()
}
