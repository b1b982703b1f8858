//! The forms that deploy an API, either at once or with a rollout.

use super::Api;
use super::undeployed::differences;
use crate::form::warnings::Cautious;
use crate::pages::prelude::*;

const CREATE: &str = "CreateDeployment POST ~/deployments";
const START: &str = "turnpike StartRollout POST /_turnpike/rollouts/{api}/{stageName} \
                     | turnpike canary start {api} {stageName} --deployment {deploymentId}";
const PREVIEW: &str =
    "turnpike GetDeployments GET /_turnpike/deployments/{api}?stageName={stageName}";
const ROLLOUT: Cautious = Cautious {
    name: "StartRollout",
    accept: "Start the rollout anyway",
    then: "/{apis}/{api}/stages/{stageName}/canary",
    success: "Rollout started.",
};

impl Api<'_> {
    /// The form that deploys it, to a stage that may be new.
    pub(in crate::pages) async fn deploy(&self) -> Form {
        let stages = self.options("GetStages GET ~/stages", "stageName", "stageName").await;
        let preset = match (self.visit.name("stageName"), &stages[..]) {
            ("", []) => "prod",
            ("", [(only, _)]) => only,
            (named, _) => named,
        };
        let stage = Line.of("stageName", "Stage").required().preset(preset).options(stages.clone());
        let strategy = Choice
            .of("strategy", "Strategy")
            .among("=All traffic at once|rollout=Gradual rollout with automatic rollback");
        let create = (!self.is_rest()).then(|| self.operation("CreateStage POST ~/stages"));
        let roll_out = self.roll_out();
        Form::new("deploy", "Deploy API", &self.operation(CREATE))
            .about("Deploys the current API to the stage. You can roll back later.")
            .fields(vec![
                stage.hint("Enter a new name to create a stage."),
                Line.of("description", "Description"),
                strategy,
            ])
            .fields(self.plan_fields().map(|it| it.when("strategy", "rollout")).collect())
            .trial(PREVIEW, preview_deployment)
            .cautious(ROLLOUT)
            .plan(move |mut call| {
                let name = call.input.text("stageName");
                let is_new = stages.iter().all(|(known, _)| name != *known);
                if take(&mut call.input, "strategy") != "rollout" {
                    let create = create.iter().filter(|_| is_new);
                    let create = create.map(|it| Call::new(it, json!({"stageName": name})));
                    return Ok(create.chain([call]).collect());
                }
                // A user who may not list the stages gets the control plane's error instead.
                if is_new && !stages.is_empty() {
                    return Err(Failure::invalid(
                        "“Stage” must be an existing stage for a rollout. To create the stage, \
                         deploy all traffic at once.",
                    ));
                }
                Ok(roll_out(call.input))
            })
            .then("/{apis}/{api}/stages/{stageName}")
    }

    /// The form that starts a rollout on the stage that the path names.
    pub(in crate::pages) async fn start_rollout(&self) -> Form {
        let deployment =
            Choice.of("deploymentId", "Deployment").among("=New deployment of the current API");
        let roll_out = self.roll_out();
        Form::new("start", "Start rollout", START)
            .about(
                "Traffic shifts to the deployment in steps. The rollout compares it with the base \
                 on every route, and rolls it back if it is worse.",
            )
            .fields(vec![deployment.options(self.deployments().await)])
            .fields(self.plan_fields().collect())
            .trial(PREVIEW, preview)
            .cautious(ROLLOUT)
            .plan(move |call| match call.input["deploymentId"].is_null() {
                true => Ok(roll_out(call.input)),
                false => Ok(vec![call]),
            })
    }

    /// Returns a function that creates a deployment, and starts its rollout with the given input.
    fn roll_out(&self) -> impl Fn(Value) -> Vec<Call> + use<> {
        let create = self.operation(CREATE);
        let id = if self.is_rest() { "{id}" } else { "{deploymentId}" };
        move |mut input| {
            let description = take(&mut input, "description");
            let given =
                if description.is_null() { json!({}) } else { json!({"description": description}) };
            vec![Call::new(&create, given), Call::new(START, input).after("deploymentId", id)]
        }
    }

    fn plan_fields(&self) -> impl Iterator<Item = Field> + use<> {
        let can_mirror = self.protocol != super::Protocol::WebSocket;
        let steps = [
            Line.of("steps", "Steps (%)").required().preset("1,5,25,50"),
            Line.of("hold", "Step duration").required().preset("2m").hint("Such as 90s or 1h."),
        ];
        steps
            .into_iter()
            .chain(mirror().filter(move |_| can_mirror))
            .chain(criteria())
            .chain(rules())
    }
}

fn mirror() -> impl Iterator<Item = Field> {
    let duration = Line.of("mirror", "Mirror step duration").hint(
        "Such as 5m. The rollout starts by sending copies of requests to the canary, and compares \
         the responses. Callers receive only responses from the base.",
    );
    let options = [
        Number.of("mirrorSample", "Mirrored requests (%)").hint("Default: 10."),
        Line.of("mirrorMethods", "Additional methods")
            .hint("GET and HEAD are always mirrored. The backend receives each request twice."),
        Line.of("mirrorHeaders", "Additional headers to compare")
            .hint("Content-Type is always compared. Separate names with commas."),
        Choice
            .of("mirrorValues", "Compare")
            .among("=The structure of bodies|true=Also their values"),
        Line.of("mirrorIgnore", "JSON fields to ignore")
            .hint("Such as meta.debug. Separate fields with commas."),
    ];
    [duration].into_iter().chain(options.map(|field| field.folded("Mirror options")))
}

fn criteria() -> [Field; 10] {
    let percentile =
        |name, label| Line.of(name, label).hint("Such as +20%. Default: not compared.");
    [
        Line.of("maxErrorRate", "Allowed increase in 5xx")
            .preset("+0%")
            .hint("In percentage points. Differences that chance can explain are always allowed."),
        Line.of("maxClientErrorRate", "Allowed increase in 4xx")
            .hint("In percentage points, or “off”. Default: +10%."),
        Line.of("maxSlowdown", "Allowed slowdown").hint(
            "The median latency of successful responses, or “off”. Default: +50%, unless you set \
             a percentile below.",
        ),
        Line.of("maxOutcomeShift", "Allowed growth of other outcomes").hint(
            "Such as redirects or empty responses. In percentage points, or “off”. Default: +10%.",
        ),
        Line.of("maxIntegrationErrorRate", "Allowed increase in failed integrations")
            .hint("In percentage points. Default: not compared."),
        percentile("maxP50", "Allowed increase in median latency"),
        percentile("maxP90", "Allowed increase in p90"),
        percentile("maxP95", "Allowed increase in p95"),
        percentile("maxP99", "Allowed increase in p99"),
        Line.of("watch", "Watched variables")
            .hint("Such as $context.authorizer.failed:+0.1%, separated by commas."),
    ]
    .map(|field| field.folded("Criteria"))
}

fn rules() -> [Field; 4] {
    [
        Number.of("minRequests", "Successful canary responses per step").hint("Default: 200."),
        Line.of("interval", "Interval between comparisons").hint("Default: 10s."),
        Choice.of("onFailure", "If the canary is worse").among("=Roll back|pause=Pause"),
        Line.of("webhook", "Webhook URL").hint("The result of the rollout is posted to this URL."),
    ]
    .map(|field| field.folded("Decisions and notification"))
}

/// The preview of the form that has a strategy, which a stage's tag can overrule.
fn preview_deployment(call: &Call, found: &Value) -> Markup {
    html! {
        @if found["startsRollout"] == true {
            p.note.warn {
                "The tag " code { "turnpike:canary-rollout" } " starts a rollout for every deployment of this \
                 stage, even if you choose “All traffic at once”."
            }
        }
        (preview(call, found))
    }
}

/// The changes that the form would deploy.
fn preview(_: &Call, found: &Value) -> Markup {
    if found["differences"].is_null() {
        return view::empty("Enter a stage to see the changes that it would receive.");
    }
    html! {
        h2 {
            @match found["deploymentId"].as_str() {
                Some(id) => { "Changes from the active deployment, " code { (id) } }
                None => "First deployment of this stage",
            }
        }
        @if found["autoDeploy"] == true {
            p.note.warn { "This stage deploys every change automatically." }
        }
        @if let Some(canary) = found["canaryDeploymentId"].as_str() {
            p.note.warn { "This stage already has a canary with deployment " code { (canary) } ". If a rollout has started it, a deployment of all traffic ends the rollout." }
        }
        (differences(found, "No changes. The stage already serves this configuration."))
    }
}
