//! Answers completion requests, by converting the items of `pkl_analysis` to the protocol's.

use super::Requests;
use super::hover::{explanation, is_deprecated, markup};
use crate::documents::range;
use gen_lsp_types::{
    CompletionItem, CompletionItemKind, CompletionItemTag, CompletionItemTextEdit, CompletionList,
    Documentation, InsertTextFormat, Range, TextDocumentPositionParams, TextEdit,
};
use pkl_analysis::{Item, ItemKind, Span, TAB_STOP, Text};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::fmt::Write as _;

/// The data that an item carries if its module has not been parsed yet. `completionItem/resolve` uses it to finish the
/// item.
#[derive(Serialize, Deserialize)]
struct Unread {
    position: TextDocumentPositionParams,
    address: String,
    revision: u64,
}

impl Requests<'_> {
    /// Answers `textDocument/completion`. The items keep the order in which the analysis ranks them.
    pub(super) fn completion(&self, position: &TextDocumentPositionParams) -> Option<CompletionList> {
        let (document, view, offset) = self.at(position)?;
        let completion = pkl_analysis::complete(&view, &document.module, offset);
        let text = document.module.text();
        let replaced = range(text, completion.replaced);
        let line_end = text.line_end();
        let typed =
            text.as_str().get(completion.replaced.start as usize..offset as usize).unwrap_or_default();
        let item = |(rank, mut item): (usize, Item)| {
            let unread =
                |address| json!(Unread { position: position.clone(), address, revision: document.revision });
            let filter_text = filter_text(&item, typed);
            let data = item.unread.take().map(unread);
            CompletionItem {
                sort_text: Some(format!("{rank:05}")),
                filter_text,
                data,
                ..self.item(text, line_end, replaced, item)
            }
        };
        let items = completion.items.into_iter().enumerate().map(item).collect();
        Some(CompletionList {
            is_incomplete: completion.is_partial,
            items,
            item_defaults: None,
            apply_kind: None,
        })
    }

    /// Answers `completionItem/resolve`: reads the module of the selected item, and completes its text. An editor that
    /// ignores the new text inserts the module's name and a dot.
    pub(super) fn resolve(&self, item: CompletionItem) -> CompletionItem {
        let finished = || {
            let Unread { position, address, revision } = Unread::deserialize(item.data.as_ref()?).ok()?;
            let (document, view, offset) =
                self.at(&position).filter(|(document, ..)| document.revision == revision)?;
            let Some(CompletionItemTextEdit::TextEdit(edit)) = &item.text_edit else { return None };
            let text = document.module.text();
            let found = pkl_analysis::finish(&view, &document.module, offset, &address)?;
            Some(self.item(text, text.line_end(), edit.range, found))
        };
        match finished() {
            Some(finished) => CompletionItem {
                label: item.label,
                sort_text: item.sort_text,
                filter_text: item.filter_text,
                ..finished
            },
            None => item,
        }
    }

    /// Converts an item to the protocol's form, as a snippet if the editor supports those. It will replace the range
    /// `replaced`.
    fn item(&self, text: &Text, line_end: &str, replaced: Range, item: Item) -> CompletionItem {
        let is_snippet = self.abilities.snippets && item.text.contains(TAB_STOP);
        let new_text = if is_snippet {
            snippet(&item.text)
        } else {
            // Editors indent only snippets.
            let line = text.line(replaced.start.line);
            let indentation = &line[..line.len() - line.trim_start().len()];
            item.text.replace(TAB_STOP, "").replace('\n', &format!("{line_end}{indentation}"))
        };
        let import = |(offset, clause): (u32, String)| {
            vec![TextEdit {
                range: range(text, Span::empty(offset)),
                new_text: clause.replace('\n', line_end),
            }]
        };
        let explanation = Some(explanation(&item.description)).filter(|text| !text.is_empty());
        CompletionItem {
            kind: Some(kind(item.kind)),
            tags: is_deprecated(&item.description).then(|| vec![CompletionItemTag::Deprecated]),
            documentation: explanation.map(|text| {
                if self.abilities.markdown_completion {
                    Documentation::MarkupContent(markup(true, &text))
                } else {
                    Documentation::String(text)
                }
            }),
            detail: Some(item.description.signature).filter(|text| !text.is_empty()),
            insert_text_format: is_snippet.then_some(InsertTextFormat::Snippet),
            text_edit: Some(CompletionItemTextEdit::TextEdit(TextEdit { range: replaced, new_text })),
            additional_text_edits: item.import.map(import),
            label: item.label,
            ..CompletionItem::default()
        }
    }
}

/// The text that editors match the typed word against, if that is not the label. Some keep an item only if this text
/// begins with the word, so `Bucket` and `aws_s3_bucket` must stand before `bucket.Bucket`.
fn filter_text(item: &Item, typed: &str) -> Option<String> {
    let label = &item.label;
    let keyword = if item.text.starts_with("new ") { " new" } else { "" };
    let name = label.rsplit(['.', '/']).next().unwrap_or_default();
    let is_type = item.kind == ItemKind::Class || item.unread.is_some();
    let rest = match name.split_at_checked(typed.len()) {
        Some((start, rest)) if is_type && start.eq_ignore_ascii_case(typed) => Some(rest),
        _ => item.is_found.then_some(""),
    };
    match rest {
        Some(rest) if !label.starts_with(typed) => Some(format!("{typed}{rest} {label}{keyword}")),
        _ => (!keyword.is_empty()).then(|| format!("{label}{keyword}")),
    }
}

/// A text in the syntax of snippets. The cursor ends at the last stop.
fn snippet(text: &str) -> String {
    let stops = text.matches(TAB_STOP).count();
    let mut snippet = String::new();
    for (at, part) in text.split(TAB_STOP).enumerate() {
        if at > 0 {
            let _ = write!(snippet, "${}", if at == stops { 0 } else { at });
        }
        snippet.push_str(&part.replace('\\', "\\\\").replace('$', "\\$"));
    }
    snippet
}

fn kind(kind: ItemKind) -> CompletionItemKind {
    match kind {
        ItemKind::Property => CompletionItemKind::Property,
        ItemKind::Variable => CompletionItemKind::Variable,
        ItemKind::Method => CompletionItemKind::Method,
        ItemKind::Class => CompletionItemKind::Class,
        ItemKind::Module => CompletionItemKind::Module,
        ItemKind::Choice => CompletionItemKind::EnumMember,
        ItemKind::Keyword => CompletionItemKind::Keyword,
        ItemKind::File => CompletionItemKind::File,
        ItemKind::Directory => CompletionItemKind::Folder,
    }
}
