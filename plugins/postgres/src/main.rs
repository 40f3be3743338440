//! The POSTGRES plugin as a program of its own.

fn main() -> std::process::ExitCode {
    formwork_plugin_postgres::serve()
}
