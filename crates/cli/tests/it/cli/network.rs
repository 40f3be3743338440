//! The network functions of `@formae`, against `tofu console`.

use crate::common::Home;
use formwork_rig::{Terraform, or_skip, output_of};
use formwork_sim::Chance;
use serde_json::Value;

const INPUTS: usize = 1_000;

struct Inputs(Chance);

impl Inputs {
    fn below(&mut self, limit: u32) -> u32 {
        u32::try_from(self.0.below(limit.into())).expect("it is below the limit")
    }

    /// A part of an address: often one of the extremes, where carries and runs of zeros occur.
    fn part(&mut self, most: u32) -> u32 {
        match self.below(8) {
            0..3 => 0,
            3 => most,
            _ => self.below(most + 1),
        }
    }

    fn ipv4(&mut self) -> String {
        let width = if self.below(8) == 0 { 3 } else { 1 };
        [(); 4].map(|()| format!("{:0width$}", self.part(255))).join(".")
    }

    fn ipv6(&mut self) -> String {
        let groups = [(); 8].map(|()| format!("{:x}", self.part(0xffff)));
        let start = self.below(9) as usize;
        let end = self.below(9) as usize;
        match self.below(6) {
            0 => groups.join(":").to_uppercase(),
            1 => format!("{}:{}", groups[..6].join(":"), self.ipv4()),
            _ => format!("{}::{}", groups[..start.min(end)].join(":"), groups[start.max(end)..].join(":")),
        }
    }

    /// A prefix, and about how many host bits it has.
    fn prefix(&mut self) -> (String, u32) {
        let (address, width, shortest) = match self.below(10) {
            0..5 => (self.ipv4(), 32, 0),
            5..9 => (self.ipv6(), 128, 0),
            _ => (format!("::ffff:{}", self.ipv4()), 128, 88),
        };
        let length = shortest + self.below(width + 2 - shortest);
        let mut text = format!("{address}/{length}");
        if self.below(12) == 0 {
            let at = self.0.index(text.len());
            text.replace_range(
                at..=at,
                ["", ":", ".", "/", "0", "9", "g", " ", "::"][self.below(9) as usize],
            );
        }
        (text, width.saturating_sub(length))
    }

    /// A number that fits into some bits, or just does not.
    fn number(&mut self, bits: u32) -> i64 {
        let count = 1_u64 << bits.min(62);
        let number = match self.below(8) {
            0 => count,
            1 => count - 1,
            _ => self.0.below(count),
        };
        number.try_into().expect("it has at most 63 bits")
    }

    /// One call, in HCL and in Pkl.
    fn call(&mut self) -> (String, String) {
        let (prefix, room) = self.prefix();
        let (name, arguments) = match self.below(10) {
            0..3 => {
                let bits = self.below(room + 2);
                ("subnet", format!(", {bits}, {}", self.number(bits)))
            }
            3..6 => {
                let number = self.number(room);
                ("host", format!(", {}", if self.below(2) == 0 { number } else { -number - 1 }))
            }
            6..9 => {
                let most = [4, 8, 34][self.below(3) as usize].min(room + 1);
                let bits = (0..self.below(6))
                    .map(|_| (self.below(most) + u32::from(self.below(20) > 0)).to_string());
                let bits = bits.collect::<Vec<_>>().join(", ");
                let hcl = format!("cidrsubnets(\"{prefix}\", [{bits}]...)");
                return (hcl, format!("network.subnets(\"{prefix}\", List({bits}))"));
            }
            _ => ("netmask", String::new()),
        };
        (format!("cidr{name}(\"{prefix}\"{arguments})"), format!("network.{name}(\"{prefix}\"{arguments})"))
    }
}

#[test]
fn the_results_and_the_errors_are_those_of_opentofu() {
    let Some(terraform) = or_skip(Terraform::locate()) else { return };
    let seed = std::env::var("NETWORK_SEED").map_or(1, |seed| seed.parse().expect("a number"));
    let mut inputs = Inputs(Chance::new(seed));
    let (hcl, pkl): (Vec<_>, Vec<_>) = (0..INPUTS).map(|_| inputs.call()).unzip();
    let home = Home::new();

    let tried: Vec<String> = hcl.iter().map(|call| format!("try({call}, false),")).collect();
    home.write("main.tf", format!("locals {{\nall = [\n{}\n]\n}}\n", tried.join("\n")));
    home.write("input", "jsonencode(local.all)\n");
    let input = std::fs::File::open(home.path().join("input")).expect("it was written");
    let quoted = output_of(terraform.tofu(home.path()).expect("a command").arg("console").stdin(input));
    let json: String = serde_json::from_str(&quoted.expect("it runs")).expect("a quoted text");
    let expected: Vec<Value> = serde_json::from_str(&json).expect("a list");

    // Only an error that the module throws counts, and each of those quotes something.
    let head = "import \"pkl:test\"\nimport \"formae:/ext/network.pkl\"\nlocal function tried(call) =\n  \
        let (error = test.catchOrNull(call)) if (error == null) call.apply() else error\n";
    let tried: Vec<String> = pkl.iter().map(|call| format!("tried(() -> {call})")).collect();
    home.write("all.pkl", format!("{head}all {{\n{}\n}}\n", tried.join("\n")));
    let ours = home.json(&["pkl", "eval", "--format", "json", "all.pkl"]);

    for (at, call) in hcl.iter().enumerate() {
        let is_thrown =
            ours["all"][at].as_str().is_some_and(|text| text.contains('`') && !text.starts_with("Expected"));
        let result = if is_thrown { &Value::Bool(false) } else { &ours["all"][at] };
        assert_eq!(*result, expected[at], "{call}: {}", ours["all"][at]);
    }
    let errors = expected.iter().filter(|value| value.is_boolean()).count();
    assert!((100..500).contains(&errors), "{errors} of the inputs are errors");
}
