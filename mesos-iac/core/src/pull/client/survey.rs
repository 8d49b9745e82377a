//! Surveys the host for its report.

use super::job::{MAX_LIST_BYTES, cut_list, cut_message, json_size};
use crate::model::Catalog;
use crate::model::define::survey_rules::SurveyRules;
use crate::sort::OrderBy as _;
use crate::survey::item::{Survey, SurveyRequest};

/// Time limit for a survey, which delays the report of a release.
const SURVEY_SECONDS: u64 = 60;

/// Returns the part of a survey that fits into a report, if the definition asks for one.
pub(super) fn survey_for_report(catalog: &Catalog) -> Option<Survey> {
    SurveyRules::of(catalog).filter(|rules| rules.is_reported)?;
    let request = SurveyRequest {
        limit_seconds: SURVEY_SECONDS,
        ..SurveyRequest::default()
    };
    let mut survey = crate::survey::survey(catalog, request).unwrap_or_else(|error| Survey {
        gaps: vec![cut_message(error)],
        ..Survey::default()
    });
    survey.manual_packages.clear();
    survey.items.order_by_key(|item| item.explanation.is_some());
    let omitted = cut_list(&mut survey.items, MAX_LIST_BYTES / 2);
    survey
        .gaps
        .extend((omitted > 0).then(|| format!("{omitted} items do not fit into the report")));
    // Long names of paths or rules must not cost the whole report.
    if json_size(&survey) > MAX_LIST_BYTES * 3 / 4 {
        survey.not_examined.clear();
        survey.gaps = survey.gaps.iter().take(3).map(cut_message).collect();
        survey.gaps.push("some notes do not fit into the report".to_owned());
        survey.used_rules.clear();
    }
    Some(survey)
}
