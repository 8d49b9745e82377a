//! Rewrites the directives of a site, so that nginx hides dot files, and runs or hides scripts.
//!
//! A test of the request's path comes too early, because `try_files` and `rewrite` change that path later. So each `root`
//! and `alias` starts with `$site_hidden`, which leads nowhere for a hidden file. nginx evaluates it when it opens the file.
//!
//! Each location runs its own scripts. One location for all scripts would lose to some of the user's, and bypass others.

use super::nginx_syntax::Statement;

/// The variables of the block `http`. `$site_part` is `run` in a location with a handler of the user, and has the variable
/// part of an `alias`. A map keeps the captures of a location unless it matches, which an `if` does not.
pub(super) const MAPS: [&str; 2] = [
    r#"map $site_part$uri/ $site_hidden { volatile; ~/\.(?!well-known/) /dev/null; "~*(?s)^/.*\.(?:php\d?|phtml)(?:[~/]|\.(?:bak|dist|old|orig|save)/)" /dev/null; }"#,
    r"map $uri $site_script { volatile; ~/\.(?!well-known/) /dev/null/hidden; ~^(?<site_name>.+?\.php)(?:/|$) $site_name; }",
];

/// The parameters for a pool. A block with a parameter of its own inherits none.
const PARAMETERS: [&str; 4] = [
    "include /etc/nginx/fastcgi_params;",
    "fastcgi_param PATH_INFO $fastcgi_path_info;",
    "fastcgi_param SCRIPT_FILENAME $realpath_root$fastcgi_script_name;",
    "fastcgi_param HTTP_PROXY \"\";",
];

/// The settings that a block has from those around it.
#[derive(Clone, Default)]
struct Scope<'s> {
    /// The socket of the pool that runs the scripts.
    socket: Option<&'s str>,
    /// The locations of the server that have a regular expression.
    patterns: &'s [Statement<'s>],
    /// The root of the site, if it has variables. The user may set them after the first directive.
    variable_root: Option<&'s str>,
    /// True if the files come from the root of the site.
    has_site_root: bool,
    /// A pattern for the paths with which a dot follows the prefix of an `alias`, as in `/static../`.
    escape: Option<String>,
}

struct Location<'t> {
    head: Statement<'t>,
    /// `=`, `^~`, `~`, `~*`, or empty.
    modifier: &'t str,
    path: &'t str,
    body: Vec<Statement<'t>>,
}

impl<'t> Location<'t> {
    fn parse(statement: Statement<'t>) -> Option<Self> {
        let (head, body) = statement.block().filter(|_| statement.starts_with(&["location"]))?;
        let text = head.arguments();
        let modifier = ["=", "^~", "~*", "~", ""].into_iter().find(|it| text.starts_with(it))?;
        let path = text[modifier.len()..].trim().trim_matches(['"', '\'']);
        Some(Self {
            head,
            modifier,
            path,
            body,
        })
    }

    fn has(&self, name: &str) -> bool {
        self.body.iter().any(|it| it.starts_with(&[name]))
    }

    fn is_prefix(&self) -> bool {
        matches!(self.modifier, "" | "^~") && self.path.starts_with('/')
    }

    fn limits_access(&self) -> bool {
        let names = [
            "auth_basic",
            "auth_request",
            "deny",
            "include",
            "internal",
            "limit_except",
        ];
        names.iter().any(|name| self.has(name)) || self.body.iter().any(|it| it.may_run(is_answer))
    }
}

fn names_directory(statement: Statement<'_>) -> bool {
    statement.starts_with(&["root"]) || statement.starts_with(&["alias"])
}

fn is_answer(statement: Statement<'_>) -> bool {
    statement.starts_with(&["return"]) || matches!(statement.words().last(), Some("permanent" | "redirect"))
}

/// Returns whether a statement must run before a script.
fn steers(statement: &Statement<'_>) -> bool {
    statement.may_run(|it| is_answer(it) || it.starts_with(&["set"]))
}

/// Returns whether directives let nginx deliver files.
pub(super) fn serves_files(directives: &[Statement<'_>]) -> bool {
    let is_inside = |it: &Statement<'_>| it.block().is_some_and(|(_, body)| serves_files(&body));
    directives.iter().any(|it| names_directory(*it) || is_inside(it))
}

/// Returns the content of a `server` block with the rules for its files. `socket` is that of its pool.
pub(super) fn guard_files(server: &[Statement<'_>], socket: Option<&str>) -> Vec<String> {
    let root = server
        .iter()
        .find(|it| it.starts_with(&["root"]))
        .map(|it| it.arguments());
    let mut lines = vec!["set $site_part \"\";".to_owned()];
    lines.extend(root.map(|root| format!("set $site_root {root};")));

    if socket.is_some() {
        let splits = server.iter().any(|it| it.starts_with(&["fastcgi_split_path_info"]));
        lines.extend((!splits).then(|| r"fastcgi_split_path_info ^(.+?\.php)(/.*)$;".to_owned()));
        lines.extend(PARAMETERS.map(str::to_owned));
    }

    let is_pattern = |it: &Statement<'_>| Location::parse(*it).is_some_and(|it| it.modifier.starts_with('~'));
    let patterns: Vec<_> = server.iter().copied().filter(is_pattern).collect();
    let scope = Scope {
        socket,
        patterns: &patterns,
        variable_root: root.filter(|root| root.contains('$')),
        has_site_root: root.is_some(),
        escape: None,
    };
    lines.extend(rewrite_all(server, &scope));
    lines
}

fn rewrite_all(statements: &[Statement<'_>], scope: &Scope<'_>) -> Vec<String> {
    statements.iter().flat_map(|it| rewrite(*it, scope)).collect()
}

fn rewrite(statement: Statement<'_>, scope: &Scope<'_>) -> Vec<String> {
    if let Some(location) = Location::parse(statement) {
        let lines = rewrite_location(&location, scope);
        let heads = list_heads(&location, scope).into_iter();
        return heads.flat_map(|head| write_block(&head, &lines)).collect();
    }

    match statement.block() {
        Some((head, body)) if head.starts_with(&["if"]) => {
            // To a test such as `-e`, a script must not look missing.
            let test = match scope.has_site_root {
                true => (head.0.replace("$request_filename", "$site_root$uri")).replace("$document_root", "$site_root"),
                false => head.0.to_owned(),
            };
            write_block(&test, &rewrite_all(&body, scope))
        }
        None if names_directory(statement) => {
            let path = statement.arguments();
            let start = statement.0.rfind(path).unwrap_or_default() + usize::from(path.starts_with(['"', '\'']));
            let (before, after) = statement.0.split_at(start);
            vec![format!("{before}${{site_hidden}}{after}")]
        }
        _ => vec![statement.0.to_owned()],
    }
}

fn write_block(head: &str, lines: &[String]) -> Vec<String> {
    let body = lines.iter().map(|line| format!("    {line}"));
    [vec![format!("{head} {{")], body.collect(), vec!["}".to_owned()]].concat()
}

/// Widens a location that protects scripts, because `/a.php/b` runs `/a.php` too.
fn list_heads(location: &Location<'_>, scope: &Scope<'_>) -> Vec<String> {
    let (own, path) = (location.head.0.to_owned(), location.path);
    match location.modifier {
        _ if scope.socket.is_none() || !path.contains("php") || !location.limits_access() => vec![own],
        "=" if path.ends_with("php") => vec![own, format!("location ^~ \"{path}/\"")],
        "~" | "~*" => match path.strip_suffix('$') {
            Some(start) => vec![format!("location {} \"{start}(?:/|$)\"", location.modifier)],
            None => vec![own],
        },
        _ => vec![own],
    }
}

fn rewrite_location(location: &Location<'_>, outer: &Scope<'_>) -> Vec<String> {
    let (body, mut scope) = (&location.body, outer.clone());
    let has_handler = (body.iter()).any(|it| it.words().next().is_some_and(|name| name.ends_with("_pass")));
    let directory = body.iter().find(|it| names_directory(**it));
    let path = directory.map_or("", |it| it.arguments().trim_matches(['"', '\'']));
    if directory.is_some() {
        let may_escape = location.is_prefix() && location.has("alias") && !location.path.ends_with('/');
        scope.escape = (may_escape && path.ends_with('/')).then(|| format!(r"^{}\.", regex::escape(location.path)));
        scope.has_site_root = false;
    }

    let variable_part = path.find('$').map(|start| {
        let name = path[..start].rfind('/').map_or(0, |slash| slash + 1);
        format!("/{}/", &path[name..])
    });
    let mode = if has_handler { "run" } else { "" };
    let mut lines = vec![format!(
        "set $site_part \"{mode}{}\";",
        variable_part.unwrap_or_default()
    )];
    lines.extend(scope.variable_root.map(|root| format!("set $site_root {root};")));
    lines.extend((scope.escape.iter()).map(|pattern| format!("if ($uri ~ \"{pattern}\") {{ return 404; }}")));

    // Such a location with types of its own is a common way to keep uploaded scripts from running.
    let only_delivers = !location.modifier.is_empty() && (location.has("types") || location.has("default_type"));
    let Some(socket) = scope.socket.filter(|_| !has_handler && !only_delivers) else {
        lines.extend(rewrite_all(body, &scope));
        return lines;
    };
    if location.has("fastcgi_param") || location.has("include") {
        lines.extend(PARAMETERS.map(str::to_owned));
    }

    // A prefix also matches the script to which its `rewrite` leads, so the script comes first.
    let after_steering = body.iter().rposition(steers).map_or(0, |last| last + 1);
    let (before, after) = body.split_at(if location.is_prefix() {
        after_steering
    } else {
        body.len()
    });
    let handler = format!("root $site_root; fastcgi_pass unix:{socket};{}", undo_caching(location));
    lines.extend(rewrite_all(before, &scope));
    lines.push(format!("if (-f $site_root$site_script) {{ {handler} break; }}"));
    if !after.iter().any(|it| it.may_run(|it| it.starts_with(&["rewrite"]))) {
        lines.push("if ($site_script) { return 404; }".to_owned());
    }
    lines.extend(rewrite_all(after, &scope));
    lines.extend(protect_scripts(location, &handler, &scope));
    lines
}

/// Returns the directives that keep the pages of scripts out of caches that a location asks for its files.
fn undo_caching(location: &Location<'_>) -> String {
    let mut text = String::new();
    if location.modifier == "=" {
        return text;
    }

    text.extend(location.has("expires").then_some(" expires off;"));
    let headers = location.body.iter().filter(|it| it.starts_with(&["add_header"]));
    let (caching, others): (Vec<&Statement<'_>>, Vec<_>) =
        headers.partition(|it| it.starts_with(&["add_header", "Cache-Control"]));
    if !caching.is_empty() {
        text.extend(others.into_iter().flat_map(|it| [" ", it.0]));
        text.push_str(" add_header Cache-Control \"\";");
    }
    text
}

/// Nests a location for scripts in a prefix that limits access. Otherwise, a regular expression of the user would take
/// its scripts away from it, and `limit_except` would skip the `if` that runs them.
fn protect_scripts(location: &Location<'_>, handler: &str, scope: &Scope<'_>) -> Vec<String> {
    let rivals = if location.modifier.is_empty() {
        scope.patterns
    } else {
        &[]
    };
    if !location.is_prefix() || !location.limits_access() || rivals.is_empty() && !location.has("limit_except") {
        return Vec::new();
    }

    // The nested location would in turn bypass the limits of the rivals.
    let limits = |it: &&Statement<'_>| Location::parse(**it).is_some_and(|it| it.limits_access());
    let inner = Scope {
        patterns: &[],
        ..scope.clone()
    };
    let copies = rivals.iter().filter(limits).flat_map(|it| rewrite(*it, &inner));

    let rules = (location.body.iter()).filter(|it| steers(it) || it.starts_with(&["limit_except"]));
    let mut lines: Vec<String> = rules.flat_map(|it| rewrite(*it, scope)).collect();
    lines.extend(scope.variable_root.map(|root| format!("set $site_root {root};")));
    lines.push(handler.to_owned());
    copies
        .chain(write_block(r"location ~ ^(?!.*/\.).*\.php(?:/|$)", &lines))
        .collect()
}
