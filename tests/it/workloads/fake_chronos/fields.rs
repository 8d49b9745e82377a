//! The fields of a job in each release, after `JobDeserializer` and `JobSerializer`. Unknown fields are dropped at
//! every level. The contents of `networkInfos` and of external volumes are stored unchecked.

use super::schedule::{Period, Time, now};
use super::{Rejection, Release};
use serde_json::{Value as Json, json};

/// Answer to an exception in `JobDeserializer`, which runs outside the error handling of the endpoints.
const UNREADABLE: Rejection = (500, "missing or invalid field");

/// Converts the body of a request to the job that Chronos stores.
pub(super) fn read_job(sent: &Json, release: Release) -> Result<Json, Rejection> {
    // `command` is optional since 3.0.1.
    if sent.get("name").is_none() || release < (3, 0, 1) && sent.get("command").is_none() {
        return Err(UNREADABLE);
    }

    let mut job = json!({});
    let mut add = |exists: bool, defaults: Json| {
        if exists {
            copy_or_default(sent, &mut job, &defaults);
        }
    };
    add(
        true,
        json!({
            "name": "", "command": "", "shell": true, "arguments": [], "uris": [], "executor": "", "executorFlags": "",
            "retries": 2, "owner": "", "runAsUser": "root", "disabled": false, "softError": false,
            "highPriority": false,
            // Statistics are ordinary fields: a request without them resets them.
            "successCount": 0, "errorCount": 0, "errorsSinceLastSuccess": 0, "lastSuccess": "", "lastError": "",
        }),
    );
    add(
        release >= (2, 3, 4),
        json!({ "description": "", "ownerName": "", "dataProcessingJobType": false }),
    );
    add(release >= (2, 5, 0), json!({ "taskInfoData": "" }));
    add(release.0 < 3, json!({ "epsilon": "PT60S", "async": false }));
    add(release.0 >= 3, json!({ "concurrent": false }));

    // `parents` overrides `schedule`, even if it is empty. A job with neither runs once, now.
    if let Some(parents) = sent.get("parents") {
        job["parents"] = to_set(items(parents));
    } else if sent.get("schedule").is_some() {
        add(true, json!({ "schedule": "", "scheduleTimeZone": "" }));
    } else {
        let start = if release.0 < 3 {
            String::new()
        } else {
            Time::utc(now()).to_string()
        };
        job["schedule"] = format!("R1/{start}/PT24H").into();
        job["scheduleTimeZone"] = "".into();
    }

    for (name, default) in [("cpus", 0.1), ("mem", 128.0), ("disk", 256.0)] {
        job[name] = sent[name]
            .as_f64()
            .filter(|amount| *amount != 0.0)
            .unwrap_or(default)
            .into();
    }
    if let Some(epsilon) = job.get_mut("epsilon") {
        *epsilon = Period::parse(text(epsilon)).ok_or(UNREADABLE)?.to_string().into();
    }
    job["environmentVariables"] = read_pairs(&sent["environmentVariables"], "name")?;
    if release >= (2, 5, 0) {
        job["fetch"] = items(&sent["fetch"]).map(|entry| read_fetch(entry, release)).collect();
    }
    if release >= (2, 3, 4) {
        job["constraints"] = read_constraints(&sent["constraints"], release)?;
    }
    // A container without an image, such as null, is an error in 2.x and is dropped in 3.0.
    if let Some(container) = sent.get("container")
        && (release.0 < 3 || container.get("image").is_some())
    {
        job["container"] = read_container(container, release)?;
    }
    Ok(job)
}

/// Follows `Fetch`: archives are unpacked by default only since 3.0.1.
pub(super) fn read_fetch(sent: &Json, release: Release) -> Json {
    let mut entry = json!({});
    let defaults = json!({ "uri": "", "executable": false, "cache": false, "extract": release >= (3, 0, 1) });
    copy_or_default(sent, &mut entry, &defaults);
    if release >= (3, 0, 1) && !text(&sent["output_file"]).is_empty() {
        copy(sent, &mut entry, "output_file");
    }
    entry
}

/// Drops the constraints whose operator the release does not know.
fn read_constraints(sent: &Json, release: Release) -> Result<Json, Rejection> {
    let mut constraints = Vec::new();
    for constraint in items(sent) {
        let part = |index: usize| constraint.get(index).map(to_text).ok_or(UNREADABLE);
        let first_release = match part(1)?.as_str() {
            "EQUALS" => (2, 3, 4),
            "LIKE" => (2, 4, 0),
            "UNLIKE" => (2, 5, 0),
            _ => continue,
        };
        if release >= first_release {
            constraints.push(json!([part(0)?, part(1)?, part(2)?]));
        }
    }
    Ok(constraints.into())
}

fn read_container(sent: &Json, release: Release) -> Result<Json, Rejection> {
    let volumes = items(&sent["volumes"]).map(|volume| read_volume(volume, release));
    let volumes = volumes.collect::<Result<Json, _>>()?;
    // Until 3.0.0, the type is ignored, and is listed in lower case.
    let mut container = json!({ "type": "docker", "image": require(sent, "image")?, "volumes": volumes });
    let mut add = |first_release: Release, defaults: Json| {
        if release >= first_release {
            copy_or_default(sent, &mut container, &defaults);
        }
    };
    add((2, 0, 0), json!({ "network": "HOST" }));
    add((2, 4, 0), json!({ "forcePullImage": false }));
    add((3, 0, 1), json!({ "type": "DOCKER", "networkInfos": [] }));

    if release >= (2, 5, 0) {
        container["parameters"] = read_pairs(&sent["parameters"], "key")?;
    }
    if release >= (3, 0, 1) {
        container["type"] = read_choice(&container["type"], &["DOCKER", "MESOS"])?;
        copy(sent, &mut container, "networkName");
    }
    match text(&container["network"]) {
        "HOST" | "BRIDGE" => Ok(container),
        "USER" if release >= (3, 0, 1) => Ok(container),
        _ => Err(UNREADABLE),
    }
}

fn read_volume(sent: &Json, release: Release) -> Result<Json, Rejection> {
    let mut volume = json!({ "containerPath": require(sent, "containerPath")? });
    copy(sent, &mut volume, "hostPath");
    if let Some(mode) = sent.get("mode") {
        volume["mode"] = read_choice(mode, &["RO", "RW"])?;
    }
    if release >= (3, 0, 1) {
        copy(sent, &mut volume, "external");
    }
    Ok(volume)
}

fn read_choice(sent: &Json, choices: &[&str]) -> Result<Json, Rejection> {
    let choice = choices.iter().find(|choice| choice.eq_ignore_ascii_case(text(sent)));
    Ok(json!(choice.ok_or(UNREADABLE)?))
}

fn read_pairs(sent: &Json, key: &str) -> Result<Json, Rejection> {
    items(sent)
        .map(|pair| Ok(json!({ key: require(pair, key)?, "value": require(pair, "value")? })))
        .collect()
}

fn require(sent: &Json, name: &str) -> Result<String, Rejection> {
    sent.get(name).map(to_text).ok_or(UNREADABLE)
}

/// Copies the fields that `defaults` names. Null does not select the default: Jackson reads it as "null", false or 0.
fn copy_or_default(from: &Json, to: &mut Json, defaults: &Json) {
    for (name, default) in defaults.as_object().unwrap() {
        let value = from.get(name).unwrap_or(default);
        to[name] = match default {
            Json::String(_) => to_text(value).into(),
            Json::Bool(_) => (to_text(value) == "true").into(),
            Json::Number(_) => to_text(value).parse::<i64>().unwrap_or(0).into(),
            _ => items(value).cloned().collect(),
        };
    }
}

pub(super) fn copy(from: &Json, to: &mut Json, name: &str) {
    if let Some(value) = from.get(name) {
        to[name] = value.clone();
    }
}

/// Follows `DependencyBasedJob`, whose parents are a set. Scala keeps the order of at most four elements, so the fake
/// sorts more in descending order, in place of the order of their hashes.
pub(super) fn to_set<'a>(names: impl Iterator<Item = &'a Json>) -> Json {
    let mut set = Vec::new();
    for name in names.map(text) {
        if !set.contains(&name) {
            set.push(name);
        }
    }
    if set.len() > 4 {
        set.sort_by(|left, right| right.cmp(left));
    }
    set.into()
}

fn to_text(value: &Json) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

pub(super) fn text(value: &Json) -> &str {
    value.as_str().unwrap_or_default()
}

pub(super) fn items(value: &Json) -> std::slice::Iter<'_, Json> {
    value.as_array().map(|list| list.iter()).unwrap_or_default()
}
