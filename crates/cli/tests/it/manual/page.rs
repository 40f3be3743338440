//! Turns a page of the manual into a shell script and the output that it must print.
//!
//! The script is the page's `sh` blocks, and must succeed. A comment on the line before a block changes that:
//!
//! - `<!-- not run: REASON -->` skips the block;
//! - `<!-- exit: N -->` expects that exit code from the block's last command;
//! - `<!-- file: PATH -->` writes the block to a file;
//! - `<!-- output -->` expects the last `sh` block to have printed the block's lines; `output.rs` has the rules.
//!
//! These comments stand alone:
//!
//! - `<!-- setup`, with commands on the following lines up to `-->`, is a step that readers do not see;
//! - `<!-- needs: NAME… -->` asks for `postgres`, `tofu`, or an installed provider such as `hashicorp/random`;
//! - `<!-- page not run: REASON -->` skips the page.

use std::fmt::Write as _;

/// The script prints this before each step, followed by the step's line in the page.
pub(super) const STEP: &str = "@@step ";

#[derive(Debug, Default, PartialEq)]
pub(super) struct Page {
    pub(super) script: String,
    pub(super) outputs: Vec<ShownOutput>,
    /// The commands of the blocks that are not run.
    pub(super) skipped: Vec<String>,
    pub(super) needs: Vec<String>,
}

/// Output that a page shows.
#[derive(Debug, PartialEq)]
pub(super) struct ShownOutput {
    /// The line of the `sh` block that prints it.
    pub(super) step: usize,
    pub(super) lines: Vec<String>,
}

impl Page {
    pub(super) fn parse(markdown: &str) -> Self {
        let mut page = Self::default();
        let mut lines = (1..).zip(markdown.lines());
        let mut marker = None;
        let mut last_step = None;
        while let Some((number, line)) = lines.next() {
            let marker_before = std::mem::replace(&mut marker, marker_in(line));
            match marker {
                Some(("page not run", _)) => return Self::default(),
                Some(("needs", names)) => page.needs.extend(names.split(' ').map(str::to_owned)),
                _ => {}
            }
            if line.trim() == "<!-- setup" {
                let commands = lines.by_ref().map(|(_, line)| line).take_while(|line| line.trim() != "-->");
                page.add_step(number, &commands.collect::<Vec<_>>().join("\n"));
            }
            let Some(language) = line.trim_start().strip_prefix("```") else { continue };
            // A block in a list is indented as its fence is.
            let indentation = &line[..line.len() - line.trim_start().len()];
            let block: Vec<String> = lines
                .by_ref()
                .take_while(|(_, line)| line.trim() != "```")
                .map(|(_, line)| line.strip_prefix(indentation).unwrap_or(line).to_owned())
                .collect();
            let text = block.join("\n");
            match (language, marker_before) {
                (_, Some(("file", path))) => page.add_file(path, &text),
                ("sh", None) => last_step = Some(page.add_step(number, &text)),
                ("sh", Some(("exit", code))) => {
                    let commands = format!("set +e\n{text}\nstatus=$?\nset -e\ntest $status = {code}");
                    last_step = Some(page.add_step(number, &commands));
                }
                ("sh", Some(("not run", reason))) if !reason.is_empty() => {
                    page.skipped.extend(block);
                    last_step = None;
                }
                ("sh" | "bash" | "shell" | "console", _) => {
                    panic!("use `sh` and a known marker for:\n{text}")
                }
                (_, Some(("output", _))) => {
                    let step =
                        last_step.unwrap_or_else(|| panic!("no block that runs comes before:\n{text}"));
                    page.outputs.push(ShownOutput { step, lines: block });
                }
                _ => {}
            }
        }
        page
    }

    /// Returns `number`, by which the step's output is found.
    fn add_step(&mut self, number: usize, commands: &str) -> usize {
        // The empty line ends any output that lacks a line break.
        let _ = writeln!(self.script, "echo; echo {STEP}{number}\n{commands}");
        number
    }

    fn add_file(&mut self, path: &str, text: &str) {
        let _ = writeln!(self.script, "mkdir -p \"$(dirname '{path}')\"");
        let _ = writeln!(self.script, "cat > '{path}' <<'END_OF_FILE'\n{text}\nEND_OF_FILE");
    }
}

/// The name and the argument of a comment such as `<!-- exit: 3 -->`.
fn marker_in(line: &str) -> Option<(&str, &str)> {
    let marker = line.trim().strip_prefix("<!-- ")?.strip_suffix(" -->")?;
    Some(marker.split_once(": ").unwrap_or((marker, "")))
}

#[test]
fn markers_skip_a_block_or_state_its_exit_code_or_output() {
    let page = Page::parse(
        "```sh\none\n```\n<!-- not run: it is slow -->\n```sh\ntwo\n```\n<!-- exit: 3 -->\n```sh\nthree\n```\n\
         ```yaml\nfour\n```\n<!-- output -->\n```text\n  five\n```\n",
    );
    let script =
        "echo; echo @@step 1\none\necho; echo @@step 9\nset +e\nthree\nstatus=$?\nset -e\ntest $status = 3\n";
    assert_eq!(page.script, script);
    assert_eq!(page.outputs, [ShownOutput { step: 9, lines: vec!["  five".to_owned()] }]);
    assert_eq!(page.skipped, ["two"]);
}

#[test]
fn markers_prepare_files_and_programs_or_skip_the_page() {
    let markdown =
        "<!-- needs: tofu postgres -->\n<!-- setup\ncd a\n-->\n  <!-- file: b/c -->\n  ```pkl\n  x\n  ```\n";
    let page = Page::parse(markdown);
    let script = "echo; echo @@step 2\ncd a\nmkdir -p \"$(dirname 'b/c')\"\ncat > 'b/c' <<'END_OF_FILE'\nx\nEND_OF_FILE\n";
    assert_eq!(page.script, script);
    assert_eq!(page.needs, ["tofu", "postgres"]);
    assert_eq!(Page::parse(&format!("{markdown}<!-- page not run: it needs a model -->")), Page::default());
}
