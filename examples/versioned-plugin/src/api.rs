//! The versions of the broker's API, and what each takes.

use formwork_model::Json;

/// One version of the API.
#[derive(Debug)]
pub struct Api {
    /// As its tree of modules is called.
    pub version: &'static str,
    /// The fields of a queue, those of nested objects dotted.
    pub fields: &'static [&'static str],
}

/// The versions that this program speaks, lowest first. The schema has a tree for each, and for no other.
pub static SUPPORTED: [Api; 3] = [
    Api {
        version: "v1.8",
        fields: &["name", "ttl", "limits", "limits.messages", "lazy", "alpha", "alpha.ordered"],
    },
    Api {
        version: "v1.9",
        fields: &[
            "name",
            "retentionSeconds",
            "limits",
            "limits.messages",
            "limits.bytes",
            "lazy",
            "alpha",
            "alpha.ordered",
        ],
    },
    Api {
        version: "v1.10",
        fields: &["name", "retentionSeconds", "limits", "limits.messages", "limits.bytes", "ordered"],
    },
];

impl Api {
    /// The version that a target speaks: the one it says, or else the highest.
    pub(crate) fn from_target(target_config: &Json) -> Result<&'static Self, String> {
        let [.., highest] = &SUPPORTED;
        let said = target_config["ApiVersion"].as_str().unwrap_or(highest.version);
        SUPPORTED
            .iter()
            .find(|api| api.version == said)
            .ok_or_else(|| format!("this plugin does not speak {said}"))
    }

    /// Refuses a queue with a field that this version lacks.
    pub(crate) fn preflight(&self, queue: &Json) -> Result<(), String> {
        self.unknown(queue, "")
            .map_or(Ok(()), |field| Err(format!("{} has no field `{field}`", self.version)))
    }

    fn unknown(&self, value: &Json, prefix: &str) -> Option<String> {
        value.as_object()?.iter().find_map(|(key, member)| {
            let field = format!("{prefix}{key}");
            if self.fields.contains(&field.as_str()) {
                self.unknown(member, &format!("{field}."))
            } else {
                Some(field)
            }
        })
    }
}
