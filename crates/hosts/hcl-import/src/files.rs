//! Translates the functions that read files. The forma reads them again at each evaluation, so an edit changes its plan.

use crate::Cause;
use crate::helpers::no_counterpart;
use crate::mentions::Mentions;
use crate::names::{escaped, string};
use crate::scope::{Steps, attribute};
use crate::term::{Gap, Term, Translated, Ty, frame_of};
use crate::translator::Translator;
use formwork_forma_model::extract::frames::HOLE;
use formwork_hcl::hcl::edit::expr::Expression;

/// For each function that hashes a file, the attribute of `archive_file` that has the same digest.
const ARCHIVE_DIGESTS: [(&str, &str); 6] = [
    ("filebase64sha256", "output_base64sha256"),
    ("filebase64sha512", "output_base64sha512"),
    ("filemd5", "output_md5"),
    ("filesha1", "output_sha"),
    ("filesha256", "output_sha256"),
    ("filesha512", "output_sha512"),
];

/// The start and the steps that name the archive in `archive_file.NAME.output_path`.
fn named_archive(path: &Expression) -> Option<(&Expression, Steps<'_>)> {
    let traversal = path.as_traversal()?;
    let (before, last) = traversal.operators.split_at(traversal.operators.len().checked_sub(1)?);
    let is_archive =
        Mentions::from_expression(path).0.first()?.trim_start_matches("data.").starts_with("archive_file.");
    (is_archive && attribute(last)?.0 == "output_path").then_some((&traversal.expr, before))
}

/// The code of a path, without a leading `./`.
fn spelling(path: &Term) -> String {
    path.literal_text().map_or_else(|| path.code.clone(), string).replacen("\"./", "\"", 1)
}

impl Translator<'_> {
    /// A call of `templatefile`, or of a function whose name begins with `file`.
    pub(crate) fn file_function(&mut self, name: &str, arguments: &[&Expression]) -> Translated {
        if let [path] = arguments
            && let Some(digest) = self.archive_digest(name, path)
        {
            return digest;
        }
        let term = match (name, arguments) {
            ("templatefile", [path, variables]) => return self.template_file(path, variables),
            ("fileset", [directory, pattern]) => return self.file_set(directory, pattern),
            ("fileexists", [path]) => {
                return Ok(Term::compound(format!("read?({}) != null", self.location(path)?), Ty::Bool));
            }
            ("filebase64sha256", [path]) => {
                let file = self.read(path)?;
                self.unary_helper("base64sha256", &file, Ty::Text)
            }
            ("file", [path]) => self.read(path)?.then(".text", Ty::Text),
            ("filebase64" | "filemd5" | "filesha1" | "filesha256", [path]) => {
                self.read(path)?.then(&name.replacen("file", ".", 1), Ty::Text)
            }
            _ => return Err(no_counterpart(name)),
        };
        // The code reveals none of the file's text (its frame is one hole), so a secret attribute can take it.
        Ok(term.framed(HOLE))
    }

    /// Translates the hash of a file that an `archive_file` writes into that data source's digest attribute; `None` for
    /// any other call. Reading the file during evaluation would find the archive of an earlier plan, or none.
    fn archive_digest(&mut self, name: &str, path: &Expression) -> Option<Translated> {
        let (_, digest) = ARCHIVE_DIGESTS.iter().find(|(function, _)| *function == name)?;
        let archive = match named_archive(path) {
            Some((start, steps)) => self.traversal(start, steps),
            None => self.archive_at(path)?,
        };
        Some(archive.and_then(|archive| self.select(&archive, &Term::text(digest))))
    }

    /// The data source whose `output_path` is a path; `None` if none seems to write that file.
    fn archive_at(&mut self, path: &Expression) -> Option<Translated> {
        let path = self.term(path).ok()?;
        let source = self.source;
        let archives =
            source.configuration.of_kind("data").filter(|declared| declared.label(0) == Some("archive_file"));
        for declared in archives {
            let Some(written) = declared.attribute("output_path") else { continue };
            let address = format!("data.archive_file.{}", declared.label(1).unwrap_or_default());
            let own = self
                .tracking_reads(|this| this.once(&format!("path of {address}"), |this| this.term(written)))
                .0;
            if own.is_ok_and(|own| spelling(&own) == spelling(&path)) {
                return Some(self.declared(&address));
            }
        }
        // No path is spelled the same. A zip file in a block that uses an archive may still be that archive.
        let mentions = Mentions::from_body(&self.current?.block.body);
        let uses_archive =
            self.reached(mentions).iter().any(|address| address.starts_with("data.archive_file."));
        let is_in_doubt = uses_archive && path.ty.is_plain() && path.frame.contains(".zip");
        is_in_doubt.then(|| {
            Err(Gap::because(Cause::Function, "it hashes a zip file that an `archive_file` may write"))
        })
    }

    /// The Pkl `read` of the file at a path.
    fn read(&mut self, path: &Expression) -> Translated {
        Ok(Term::new(format!("read({})", self.location(path)?), Ty::Plain))
    }

    /// The code of a path as `read` takes it, which starts at the forma's directory and not at the root module's.
    fn location(&mut self, path: &Expression) -> Translated<String> {
        let path = self.typed(path, &Ty::Text)?;
        let directory = self.source.relative_directory;
        // A string that begins with a name or a dot is relative, whatever is interpolated into it.
        let relative = path.code.strip_prefix('"').filter(|rest| {
            let is_whole_string = path.literal().is_some() || rest.ends_with('"') && !path.is_compound;
            is_whole_string && rest.starts_with(|first: char| first == '.' || first.is_ascii_alphanumeric())
        });
        Ok(match relative {
            Some(rest) => format!("\"{}/{}", escaped(directory), rest.trim_start_matches("./")),
            None => format!("{}.path({}, {})", self.hcl(), string(directory), path.code),
        })
    }

    /// Translates a call of `fileset`.
    fn file_set(&mut self, directory: &Expression, pattern: &Expression) -> Translated {
        let directory = self.location(directory)?;
        let pattern = self.typed(pattern, &Ty::Text)?;
        let code = format!("{}.fileset({directory}, {}, (glob) -> read*(glob))", self.hcl(), pattern.code);
        Ok(Term::new(code, Ty::Set(Ty::Text.into())))
    }

    /// Translates a call of `templatefile`.
    fn template_file(&mut self, path: &Expression, variables: &Expression) -> Translated {
        let file = self.read(path)?.framed(HOLE);
        let variables = self.term(variables)?;
        if !variables.ty.is_value() || matches!(variables.ty, Ty::Ref(_)) {
            return Err(Gap::because(
                Cause::Template,
                "its template gets a whole resource or a whole reference",
            ));
        }
        let code = format!("{}.templatefile({}, {})", self.hcl(), file.code, variables.code);
        // A template need not use the references that it gets.
        let ty = if variables.ty.is_plain() { Ty::Text } else { Ty::Mixed };
        Ok(Term::new(code, ty).framed(frame_of([&file, &variables])))
    }
}
