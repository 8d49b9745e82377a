//! Loads a template and all templates that it includes, checks them and embeds them in the program.

use super::options::{Dialect, TemplateOptions};
use super::scan::{Tag, Word, scan_tags};
use super::syntax::environment;
use super::variables::{Variable, find_variables};
use super::{ansible, filters};
use crate::calling_crate::{CallingCrate, display_path};
use crate::errors::Errors;
use crate::names::join_quoted;
use mesos_iac_jinja::{Include, Lookup, Options, SyntaxError, Translation, short_name, translate, unsupported_lookup};
use proc_macro2::{Span, TokenStream};
use quote::quote_spanned;
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use syn::parse::{Parse, ParseStream};
use syn::{Ident, LitStr, Token};

/// Template argument of a macro.
#[derive(Debug, Clone)]
pub(crate) enum TemplateArg {
    /// Name of a template file: `"file.j2"`.
    File(LitStr),
    /// Text of an inline template: `source = "…"`.
    Inline(LitStr),
}

impl TemplateArg {
    pub(crate) fn span(&self) -> Span {
        match self {
            Self::File(literal) | Self::Inline(literal) => literal.span(),
        }
    }
}

impl Parse for TemplateArg {
    fn parse(input: ParseStream<'_>) -> syn::Result<Self> {
        const EXPECTED: &str = "expected a template file in quotes, or `source = \"…\"`";
        if input.peek(LitStr) {
            return Ok(Self::File(input.parse()?));
        }
        if !input.peek(Ident) {
            return Err(input.error(EXPECTED));
        }
        let key: Ident = input.parse()?;
        if key != "source" {
            return Err(syn::Error::new(key.span(), EXPECTED));
        }
        input.parse::<Token![=]>()?;
        Ok(Self::Inline(input.parse()?))
    }
}

/// A valid template, ready to be embedded.
#[derive(Debug)]
pub(crate) struct LoadedTemplate {
    /// Constant expression of the type `TemplateSource`.
    pub(crate) source: TokenStream,
    /// Variables that the template and its includes take from the context.
    pub(crate) variables: Vec<Variable>,
    /// Further variables, which come from the context only if it has them.
    pub(crate) optional_variables: BTreeSet<String>,
    pub(crate) dialect: Dialect,
}

/// Loads and checks a template and all templates that it includes. Returns `None` if there were errors. An inline
/// template has no file name, so error messages use `inline_name` instead.
pub(crate) fn load(
    template: &TemplateArg,
    options: &TemplateOptions,
    inline_name: &str,
    calling_crate: &CallingCrate,
    errors: &mut Errors,
) -> Option<LoadedTemplate> {
    let dialect = errors.ok_or_record(options.dialect(calling_crate, template.span()))?;
    let mut loader = Loader {
        span: template.span(),
        dirs: calling_crate.template_dirs(template.span()),
        root: calling_crate.root().filter(|_| dialect == Dialect::Ansible),
        options,
        files: Vec::new(),
        looked_up: Vec::new(),
        has_errors: false,
    };
    match template {
        TemplateArg::File(name) => match loader.find_template_file(&name.value()) {
            Some(path) => loader.load_file(name.value(), path, errors),
            None => {
                let message = format!(
                    "cannot find template `{}` in {}",
                    name.value(),
                    loader.format_search_dirs()
                );
                errors.add_at(loader.span, message);
                return None;
            }
        },
        TemplateArg::Inline(text) => loader.files.push(TemplateFile {
            name: inline_name.to_owned(),
            path: None,
            text: text.value(),
        }),
    }
    let (variables, optional_variables) = match dialect {
        Dialect::Plain => {
            loader.check_templates_and_load_includes(errors);
            let texts: Vec<_> = loader
                .files
                .iter()
                .map(|file| (file.name.as_str(), file.text.as_str()))
                .collect();
            (find_variables(&texts), BTreeSet::new())
        }
        Dialect::Ansible => {
            let translations = loader.translate_templates_and_load_includes(errors)?;
            ansible::find_variables(
                &loader.files.iter().map(|file| file.name.as_str()).collect::<Vec<_>>(),
                &translations,
            )
        }
    };
    if loader.has_errors {
        return None;
    }
    let mut source = loader.generate_template_source(template, dialect, errors)?;
    // Cargo does not rebuild a crate when only the metadata in its manifest changes.
    if let Some(manifest) = calling_crate.manifest() {
        let manifest = generate_include_str(&manifest, loader.span, errors)?;
        source = quote_spanned!(loader.span=> { let _ = #manifest; #source });
    }
    Some(LoadedTemplate {
        source,
        variables,
        optional_variables,
        dialect,
    })
}

struct TemplateFile {
    name: String,
    /// Path of the template file, or `None` for an inline template.
    path: Option<PathBuf>,
    text: String,
}

struct Loader<'a> {
    span: Span,
    dirs: Vec<PathBuf>,
    /// The root of the crate, where a template in Ansible's dialect is searched last.
    root: Option<PathBuf>,
    /// The names and paths of the files of `lookup('file', …)`.
    looked_up: Vec<(String, PathBuf)>,
    options: &'a TemplateOptions,
    /// The main template, followed by its includes in the order of their first use.
    files: Vec<TemplateFile>,
    has_errors: bool,
}

impl Loader<'_> {
    fn find_template_file(&self, name: &str) -> Option<PathBuf> {
        self.dirs
            .iter()
            .chain(&self.root)
            .map(|dir| dir.join(name))
            .find(|path| path.is_file())
    }

    fn format_search_dirs(&self) -> String {
        let dirs: Vec<String> = self.dirs.iter().map(|dir| display_path(dir)).collect();
        join_quoted(&dirs.iter().map(String::as_str).collect::<Vec<_>>())
    }

    fn record_error(&mut self, message: String, errors: &mut Errors) {
        self.has_errors = true;
        errors.add_at(self.span, message);
    }

    fn load_file(&mut self, name: String, path: PathBuf, errors: &mut Errors) {
        match fs::read_to_string(&path) {
            Ok(text) => self.files.push(TemplateFile {
                name,
                path: Some(path),
                text,
            }),
            Err(error) => {
                let message = format!("cannot read template `{name}` ({}): {error}", display_path(&path));
                self.record_error(message, errors);
            }
        }
    }

    /// Checks the syntax, filters and tests of each loaded template. Loads and checks its includes recursively.
    fn check_templates_and_load_includes(&mut self, errors: &mut Errors) {
        let mut next = 0;
        while next < self.files.len() {
            let (name, text) = (self.files[next].name.clone(), self.files[next].text.clone());
            next += 1;
            if let Err(error) = environment().template_from_named_str(&name, &text) {
                self.record_error(format_syntax_error(&name, &error), errors);
                continue;
            }
            let tags = scan_tags(&text);
            for (line, error) in filters::find_unknown_filters_and_tests(&tags, self.options) {
                self.record_error(format!("template `{name}`, line {line}: {error}"), errors);
            }
            for tag in &tags {
                match parse_include(tag) {
                    Some(Ok(include)) => self.load_include(&name, &include, errors),
                    Some(Err(ComputedNameError { line, keyword })) => {
                        let message = format!(
                            "template `{name}`, line {line}: `{keyword}` requires a name in quotes: templates with computed names \
                             cannot be embedded"
                        );
                        self.record_error(message, errors);
                    }
                    None => {}
                }
            }
        }
    }

    /// Translates and checks each loaded template in Ansible's dialect, and loads its includes recursively.
    fn translate_templates_and_load_includes(&mut self, errors: &mut Errors) -> Option<Vec<Translation>> {
        let main = self.files.first()?;
        self.dirs = ansible::search_dirs(&self.dirs, main.path.as_deref());
        let text = main.text.clone();
        let header = Options::split_from(&text);
        let mut translations = Vec::new();
        while let Some(file) = self.files.get(translations.len()) {
            let name = file.name.clone();
            let translated = header
                .clone()
                .and_then(|(options, body, line)| match translations.is_empty() {
                    true => translate(body, &options, line),
                    false => translate(&file.text, &options, 1),
                });
            let translation = translated
                .map_err(|SyntaxError { line, reason, .. }| {
                    self.record_error(format!("template `{name}`, line {line}: {reason}"), errors);
                })
                .ok()?;
            translation
                .includes
                .iter()
                .for_each(|include| self.load_include(&name, include, errors));
            for lookup in &translation.lookups {
                self.load_lookup(&name, lookup, errors);
            }
            translations.push(translation);
        }
        for (index, translation) in translations.iter().enumerate() {
            for (line, error) in ansible::find_unknown_names(translation, &translations, self.options) {
                self.record_error(
                    format!("template `{}`, line {line}: {error}", self.files[index].name),
                    errors,
                );
            }
        }
        Some(translations)
    }

    /// Embeds the files that a lookup names in quotes. A template with `..` can also read files when the program runs.
    fn load_lookup(&mut self, template: &str, lookup: &Lookup, errors: &mut Errors) {
        let (line, is_strict) = (lookup.line, !self.options.has_all_variables);
        let (plugin, names) = match lookup.arguments.split_first() {
            Some((Some(plugin), names)) => (plugin, names),
            _ if is_strict => {
                return self.record_error(
                    format!("template `{template}`, line {line}: `lookup` requires the name of the lookup in quotes"),
                    errors,
                );
            }
            _ => return,
        };
        let mut reasons = Vec::from_iter(unsupported_lookup(plugin));
        let plugin = short_name(plugin);
        if plugin == "first_found" {
            reasons.push("lookup `first_found` requires `template!(…, ..)`".to_owned());
        }
        for name in names.iter().filter(|_| ["file", "template", "vars"].contains(&plugin)) {
            match (plugin, name) {
                ("vars", _) | (_, None) => reasons.push(format!(
                    "lookup `{plugin}` requires {}`template!(…, ..)`",
                    if plugin == "vars" { "" } else { "a name in quotes, or " }
                )),
                ("template", Some(name)) => {
                    let include = Include {
                        line,
                        names: vec![name.clone()],
                        may_be_missing: lookup.may_be_missing || !is_strict,
                    };
                    self.load_include(template, &include, errors);
                }
                (_, Some(name)) => match self.find_looked_up_file(name) {
                    Some(path) => self.looked_up.push((name.clone(), path)),
                    None if lookup.may_be_missing => {}
                    None => reasons.push(format!(
                        "cannot find the file `{name}` in `files` or in the root of the role or the crate"
                    )),
                },
            }
        }
        for reason in reasons.into_iter().filter(|_| is_strict) {
            self.record_error(format!("template `{template}`, line {line}: {reason}"), errors);
        }
    }

    /// Finds a text file within the role of the main template, or within the crate.
    fn find_looked_up_file(&self, name: &str) -> Option<PathBuf> {
        let role = self.files.first()?.path.as_deref().and_then(ansible::role_directory);
        role.into_iter().chain(self.root.as_deref()).find_map(|directory| {
            let inside = directory.canonicalize().ok()?;
            let paths = [directory.join("files").join(name), directory.join(name)];
            let mut paths = paths
                .into_iter()
                .filter(|path| path.is_file())
                .filter_map(|path| path.canonicalize().ok());
            paths.find(|path| path.starts_with(&inside) && fs::read_to_string(path).is_ok())
        })
    }

    /// Generates the entries of `TemplateSource::includes` for `..` and for the files of lookups.
    fn generate_variable_entries(&self, errors: &mut Errors) -> Option<Vec<TokenStream>> {
        let mut entries = Vec::new();
        for (name, path) in &self.looked_up {
            let (name, text) = (
                format!("mesos_iac.file:{name}"),
                generate_include_str(path, self.span, errors)?,
            );
            entries.push(quote_spanned!(self.span=> (#name, #text)));
        }
        if self.options.has_all_variables {
            let role = self.files.first()?.path.as_deref().and_then(ansible::role_directory);
            let role = role.and_then(|role| role.canonicalize().ok()).unwrap_or_default();
            let root = self.root.as_ref().and_then(|root| root.canonicalize().ok());
            let role = root
                .and_then(|root| role.strip_prefix(root).ok())
                .unwrap_or(&role)
                .display()
                .to_string();
            entries.push(quote_spanned!(self.span=> (::mesos_iac::__private::ALL_VARIABLES, #role)));
        }
        Some(entries)
    }

    fn load_include(&mut self, including: &str, include: &Include, errors: &mut Errors) {
        let mut exists = false;
        for name in &include.names {
            // Do not load an included file twice. Skip `files[0]`, the main template, because the generated code looks
            // up includes only among the other entries. So the main template is loaded again if a template includes it.
            if self.files.iter().skip(1).any(|file| file.name == *name) {
                exists = true;
            } else if let Some(path) = self.find_template_file(name) {
                exists = true;
                self.load_file(name.clone(), path, errors);
            }
        }
        if !exists && !include.may_be_missing {
            let names: Vec<&str> = include.names.iter().map(String::as_str).collect();
            let message = format!(
                "template `{including}`, line {}: cannot find template {} in {}",
                include.line,
                join_quoted(&names),
                self.format_search_dirs()
            );
            self.record_error(message, errors);
        }
    }

    /// Generates a `TemplateSource` expression that embeds the text of the main template and of its includes.
    fn generate_template_source(
        &self,
        template: &TemplateArg,
        dialect: Dialect,
        errors: &mut Errors,
    ) -> Option<TokenStream> {
        let mut texts = Vec::new();
        for file in &self.files {
            let text = match (&file.path, template) {
                (Some(path), _) => generate_include_str(path, self.span, errors)?,
                (None, TemplateArg::Inline(literal) | TemplateArg::File(literal)) => {
                    quote_spanned!(self.span=> #literal)
                }
            };
            texts.push((file.name.as_str(), text));
        }
        let ((name, text), includes) = texts.split_first()?;
        let includes = includes
            .iter()
            .map(|(name, text)| quote_spanned!(self.span=> (#name, #text)))
            .chain(self.generate_variable_entries(errors)?)
            .chain(self.options.generate_entries(dialect, self.span));
        Some(quote_spanned! {self.span=>
            ::mesos_iac::TemplateSource {
                name: #name,
                text: #text,
                includes: &[#(#includes),*],
            }
        })
    }
}

fn format_syntax_error(name: &str, error: &minijinja::Error) -> String {
    let line = error.line().map(|line| format!(", line {line}")).unwrap_or_default();
    let reason = error
        .detail()
        .map_or_else(|| error.kind().to_string(), ToOwned::to_owned);
    format!("template `{name}`{line}: {reason}")
}

/// Generates an `include_str!`, which makes Cargo rebuild the crate when the file changes.
fn generate_include_str(path: &Path, span: Span, errors: &mut Errors) -> Option<TokenStream> {
    let Some(path) = path.to_str() else {
        let message = format!("cannot embed {}: the path is not valid UTF-8", path.display());
        errors.add_at(span, message);
        return None;
    };
    Some(quote_spanned!(span=> ::core::include_str!(#path)))
}

/// Error for an include tag whose template name is an expression instead of a string literal.
#[derive(Debug, PartialEq, Eq)]
struct ComputedNameError<'t> {
    line: usize,
    keyword: &'t str,
}

/// Parses a tag that includes another template. Returns `None` for any other tag.
fn parse_include<'t>(tag: &Tag<'t>) -> Option<Result<Include, ComputedNameError<'t>>> {
    let keyword = tag.keyword()?;
    if !["include", "extends", "import", "from"].contains(&keyword) {
        return None;
    }
    let line = tag.tokens.first()?.line;
    let words: Vec<Word<'t>> = tag.tokens.iter().skip(1).map(|token| token.word).collect();
    Some(parse_names(line, &words).ok_or(ComputedNameError { line, keyword }))
}

/// Parses the template names that follow the tag's keyword. Returns `None` if a name is not a plain string literal.
fn parse_names(line: usize, words: &[Word<'_>]) -> Option<Include> {
    let (names, rest) = match words {
        [Word::Text(name), rest @ ..] => (vec![*name], rest),
        [Word::Symbol("["), rest @ ..] => {
            let end = rest.iter().position(|word| *word == Word::Symbol("]"))?;
            let list = rest[..end].strip_suffix(&[Word::Symbol(",")]).unwrap_or(&rest[..end]);
            let mut names = Vec::new();
            for item in list.split(|word| *word == Word::Symbol(",")) {
                let [Word::Text(name)] = item else { return None };
                names.push(*name);
            }
            (names, &rest[end + 1..])
        }
        _ => return None,
    };
    let is_complete = matches!(
        rest.first(),
        None | Some(Word::Name("ignore" | "as" | "import" | "with" | "without"))
    );
    if !is_complete || names.iter().any(|name| name.contains('\\')) {
        return None;
    }
    Some(Include {
        line,
        names: names.into_iter().map(ToOwned::to_owned).collect(),
        may_be_missing: rest.contains(&Word::Name("ignore")),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn load_inline(text: &str) -> (Option<LoadedTemplate>, Vec<String>) {
        load_in(&Path::new(env!("CARGO_MANIFEST_DIR")).join("tests"), text)
    }

    /// Loads a template of a crate whose manifest selects a dialect.
    fn load_with_dialect(dialect: &str, text: &str) -> (Option<LoadedTemplate>, Vec<String>) {
        let directory = tempfile::tempdir().unwrap();
        let manifest = format!("[package.metadata.mesos-iac]\ntemplate-dialect = {dialect:?}\n");
        fs::write(directory.path().join("Cargo.toml"), manifest).unwrap();
        load_in(directory.path(), text)
    }

    fn load_in(directory: &Path, text: &str) -> (Option<LoadedTemplate>, Vec<String>) {
        let calling_crate = CallingCrate::for_test("shop", directory);
        let literal = LitStr::new(text, Span::call_site());
        let mut errors = Errors::default();
        let loaded = load(
            &TemplateArg::Inline(literal),
            &TemplateOptions::default(),
            "inline",
            &calling_crate,
            &mut errors,
        );
        (loaded, errors.messages())
    }

    fn variables_with_locations(text: &str) -> Vec<String> {
        let (loaded, errors) = load_inline(text);
        assert_eq!(errors, [""; 0], "{text}");
        loaded
            .into_iter()
            .flat_map(|loaded| loaded.variables)
            .map(|variable| format!("{}:{} {}", variable.template, variable.line, variable.name))
            .collect()
    }

    fn error_messages(text: &str) -> Vec<String> {
        let (loaded, errors) = load_inline(text);
        assert!(loaded.is_none(), "{text}");
        errors
    }

    #[test]
    fn finds_variables_of_the_context() {
        assert_eq!(
            variables_with_locations("{{ b }}\n{{ a.c }}{{ a }}"),
            ["inline:1 b", "inline:2 a"]
        );
        assert_eq!(
            variables_with_locations("{% for x in xs %}{{ loop.index }}{{ x }}{% endfor %}{{ range(3) }}{{ dict() }}"),
            ["inline:1 xs"]
        );
        assert_eq!(
            variables_with_locations("{% macro m(a) %}{{ a }}{{ b }}{{ caller() }}{% endmacro %}{{ m(1) }}"),
            ["inline:1 b"]
        );
    }

    #[test]
    fn finds_variables_in_slices_and_block_tags() {
        for text in [
            "{{ a[1:] }}",
            "{{ a[:b][c:d:e]|join }}",
            "{{ a.f[0][1:2] }}",
            "{% for x in a[1:] %}{{ x[b:] }}{% endfor %}",
            "{% filter replace(a, b[1:]) %}x{% endfilter %}",
            "{% set x | indent(width=a) %}y{% endset %}{{ x }}",
            "{% autoescape a %}{% endautoescape %}",
            "{% macro m(x) %}{{ x }}{{ a[1:] }}{% endmacro %}",
        ] {
            assert_eq!(variables_with_locations(text)[0], "inline:1 a", "{text}");
        }
        assert_eq!(variables_with_locations("{{ a[:b][c:d:e] }}").len(), 5);
        assert_eq!(
            variables_with_locations("{% for x in [1] %}{{ x[1:] }}{% endfor %}{{ 'a[b:]' }} a[b:]"),
            [""; 0]
        );
    }

    #[test]
    fn ignores_variables_that_the_template_sets() {
        assert_eq!(
            variables_with_locations("{% if a %}{% set b = 1 %}{% else %}{% set b = 2 %}{% endif %}{{ b }}"),
            ["inline:1 a"]
        );
        assert_eq!(
            variables_with_locations("{% for x in [1] %}{% endfor %}\n{{ x }}"),
            ["inline:1 x"],
            "a loop variable is undefined after the loop"
        );
    }

    #[test]
    fn loads_included_templates() {
        let text = "{% for server in servers %}{% include 'server.j2' %}{% endfor %}";
        assert_eq!(
            variables_with_locations(text),
            ["inline:1 servers", "server.j2:2 domain"]
        );
        assert_eq!(
            variables_with_locations("{% extends 'base.j2' %}{% block body %}{{ super() }}{{ a }}{% endblock %}"),
            ["inline:1 a", "base.j2:1 title"]
        );
        assert_eq!(
            variables_with_locations(
                "{% from 'macros.j2' import line %}{{ line('x') }}{% import 'macros.j2' as m %}{{ m.line(1) }}"
            ),
            ["macros.j2:1 mark"]
        );
        assert_eq!(
            variables_with_locations("{% include 'nowhere.j2' ignore missing %}"),
            [""; 0]
        );
        assert_eq!(
            variables_with_locations("{% include 'loop_a.j2' %}"),
            [""; 0],
            "templates that include each other are loaded once"
        );
    }

    #[test]
    fn errors_mention_the_template_and_line() {
        assert_eq!(
            error_messages("a\n{% if %}"),
            ["template `inline`, line 2: unexpected end of block"]
        );
        let missing = error_messages("{% include 'nowhere.j2' %}");
        assert!(
            missing[0].starts_with("template `inline`, line 1: cannot find template `nowhere.j2` in `"),
            "{missing:?}"
        );
        assert_eq!(
            error_messages("{% include 'broken.j2' %}{{ a|uper }}"),
            [
                "template `inline`, line 1: unknown filter `uper`: did you mean `upper`?",
                "template `broken.j2`, line 2: unexpected end of variable block"
            ]
        );
    }

    #[test]
    fn parses_literal_names_of_includes() {
        for (text, names, may_be_missing) in [
            ("{% include 'a.j2' %}", &["a.j2"][..], false),
            ("{%- extends \"dir/a.j2\" -%}", &["dir/a.j2"], false),
            ("{% include 'a' ignore missing %}", &["a"], true),
            (
                "{% include ['a', 'b',] with context ignore missing %}",
                &["a", "b"],
                true,
            ),
            ("{% import 'a' as b %}", &["a"], false),
            ("{% from 'a' import b as c with context %}", &["a"], false),
        ] {
            let expected = Include {
                line: 1,
                names: names.iter().map(|name| (*name).to_owned()).collect(),
                may_be_missing,
            };
            assert_eq!(parse_include(&scan_tags(text)[0]), Some(Ok(expected)), "{text}");
        }
    }

    #[test]
    fn rejects_computed_names_of_includes() {
        for text in [
            "{% include a %}",
            "{% include 'a' ~ b %}",
            "{% include 'a' if b else 'c' %}",
            "{% include ['a', b] %}",
        ] {
            let expected = ComputedNameError {
                line: 1,
                keyword: "include",
            };
            assert_eq!(parse_include(&scan_tags(text)[0]), Some(Err(expected)), "{text}");
        }
        for text in ["{{ include }}", "{% if include %}", "{% included 'a' %}"] {
            assert_eq!(parse_include(&scan_tags(text)[0]), None, "{text}");
        }
    }

    #[test]
    fn manifest_selects_the_dialect() {
        let loaded = load_with_dialect("ansible", "{{ a }}{{ b | d(1) }}{{ groups }}")
            .0
            .unwrap();
        assert_eq!(loaded.dialect, Dialect::Ansible);
        assert_eq!(
            loaded
                .variables
                .iter()
                .map(|variable| &variable.name)
                .collect::<Vec<_>>(),
            ["a", "b"]
        );
        assert!(load_with_dialect("jinja", "").1[0].contains("invalid `template-dialect`"));
    }

    #[test]
    fn dialect_names_unsupported_constructs() {
        for (text, error) in [
            (
                "\n{{ a | to_jsn }}",
                "line 2: unknown filter `to_jsn`: did you mean `to_json`?",
            ),
            ("{{ a | map('acme.b') }}", "unknown filter `acme.b`: write it in Rust"),
            ("{{ a is vault_encrypted }}", "unknown test `vault_encrypted`"),
            ("{{ a.encode() }}", "unknown method `encode`"),
            ("{{ lookup('env', a) }}", "unsupported lookup `env`"),
            ("{{ lookup('file', a) }}", "lookup `file` requires a name in quotes"),
            (
                "{{ lookup('file', '/etc/passwd') }}",
                "cannot find the file `/etc/passwd`",
            ),
            ("{{ now() }}", "unsupported function `now`"),
            ("{% include a %}", "include"),
            ("#jinja2: autoescape: True\n", "invalid setting"),
        ] {
            let errors = load_with_dialect("ansible", text).1.concat();
            assert!(errors.contains(error), "{text}: {errors}");
        }
    }
}
