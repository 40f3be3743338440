//! The web console in Chromium. The tests are in `crates/server/console/browser-tests`.

use formwork_rig::{console_tests, or_skip, output_of};

#[test]
fn the_console_passes_its_browser_tests() {
    let Some(mut tests) = or_skip(console_tests(env!("CARGO_BIN_EXE_formwork").as_ref())) else { return };
    // The embedded files are the ones to test.
    if let Err(error) = output_of(tests.env_remove("FORMWORK_CONSOLE_DIR")) {
        panic!("{error}");
    }
}
