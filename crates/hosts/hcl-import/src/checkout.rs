//! Translates the values that differ between workspaces and checkouts into variables and relative paths.

use crate::mentions::Mentions;
use crate::names::{escaped, string};
use crate::remote_states::{VariableNames, added_variable};
use crate::term::{Term, Translated, Ty};
use crate::translator::{Section, Translator, site};
use formwork_hcl::Configuration;
use formwork_hcl::hcl::edit::expr::{Expression, FuncCall};

/// The name of the variable that stands for `terraform.workspace`.
pub fn workspace_variable(configuration: &Configuration) -> String {
    VariableNames::from_configuration(configuration).take("workspace")
}

/// The name of the variable with the stack's label.
pub fn stack_variable(configuration: &Configuration) -> String {
    VariableNames::from_configuration(configuration).take("stack_name")
}

/// The argument of `call`, if it calls `function` with exactly one argument.
fn argument_of<'c>(call: &'c FuncCall, function: &str) -> Option<&'c Expression> {
    let is_called = call.name.namespace.is_empty() && call.name.name.as_str() == function;
    if is_called && call.args.len() == 1 && !call.args.expand_final() { call.args.get(0) } else { None }
}

/// Whether an expression is one of these members of `path`.
fn is_path(expression: &Expression, members: &[&str]) -> bool {
    let is_member =
        |address: &String| address.strip_prefix("path.").is_some_and(|name| members.contains(&name));
    expression.as_traversal().is_some_and(|traversal| traversal.expr.as_variable().is_some())
        && matches!(&Mentions::from_expression(expression).0[..], [only] if is_member(only))
}

/// Whether an expression is the absolute path of the root module.
fn is_root_directory(expression: &Expression) -> bool {
    match expression.as_func_call().and_then(|call| argument_of(call, "abspath")) {
        Some(path) => is_path(path, &["cwd", "module", "root"]) || path.as_str() == Some("."),
        None => is_path(expression, &["cwd"]),
    }
}

impl Translator<'_> {
    /// The translation of a call, if its result depends on the place of the checkout.
    pub(crate) fn checkout_dependent_call(&mut self, call: &FuncCall) -> Option<Translated> {
        if argument_of(call, "basename").is_some_and(is_root_directory) {
            // The name is part of the relative path, so it is the same in every checkout.
            let name = self.source.relative_directory.rsplit('/').next()?;
            return (!["", ".", ".."].contains(&name)).then(|| Ok(Term::text(name)));
        }
        let path = argument_of(call, "abspath")?;
        Some(self.typed(path, &Ty::Text).map(|path| self.absolute(&path)))
    }

    /// The absolute form of a path that starts at the root module.
    pub(crate) fn absolute(&mut self, path: &Term) -> Term {
        let code = format!("{}.resolve({}, {})", self.paths_module(), self.source_directory(), path.code);
        Term::new(code, Ty::Text)
    }

    /// The symbol of the root module's directory, in the checkout that is evaluated.
    pub(crate) fn source_directory(&mut self) -> String {
        let symbol = self.names.symbol("source directory", &["source_directory"]);
        let text = format!(
            "{}\n// The directory in which Terraform ran, at which relative paths start.\n\
             local {symbol} = {}.inCheckout(read(\"PklProject\"), {})",
            site(""),
            self.paths_module(),
            string(self.source.relative_directory)
        );
        self.define(&symbol, Section::Local, text);
        symbol
    }

    /// Imports the Pkl module with the functions on paths, and returns its symbol.
    fn paths_module(&mut self) -> String {
        self.import("@formae/ext/paths.pkl", &["paths", "path_functions"])
    }

    /// The code of the stack's label. It is a variable, so that each environment has its own stack.
    pub(crate) fn stack_label(&mut self) -> String {
        let name = stack_variable(self.source.configuration);
        let description = "The label of the stack, with which those of its targets begin.";
        let value = self.source.stack.into();
        self.property(&added_variable(name, description.to_owned()), Some(&value), false).code
    }

    /// The code of the label of one of the stack's own targets, which begins with the stack's.
    pub(crate) fn target_label(&mut self, label: &str) -> String {
        match label.strip_prefix(self.source.stack).filter(|rest| rest.starts_with('-')) {
            Some(rest) => format!("\"\\({}){}\"", self.stack_label(), escaped(rest)),
            None => string(label),
        }
    }

    /// The variable that stands for `terraform.workspace`.
    pub(crate) fn workspace(&mut self) -> Translated {
        self.once("terraform.workspace", |this| {
            let name = workspace_variable(this.source.configuration);
            let description = "The name of Terraform's workspace. Each workspace needs a stack of its own.";
            let value = this.source.workspace.into();
            Ok(this.property(&added_variable(name, description.to_owned()), Some(&value), false))
        })
    }
}
