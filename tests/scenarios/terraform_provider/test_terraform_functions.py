"""Terraform with Lambda functions, their alarms, and a trail."""

from conftest import nodes, refused
from functions import ECHO, call, package
from telemetry import messages
from terraform import configurations


def test_functions_apply_plan_empty_change_in_place_and_are_destroyed(tmp_path, backend):
    place = lambda number: {
        "environment": {"TURNPIKE_FUNCTIONS": "on", "TURNPIKE_AUDIT_DIRECTORY": str(tmp_path)}
    }
    with nodes(tmp_path, 1, place) as (node,):
        folder = tmp_path / "terraform"
        folder.mkdir()
        configured = configurations(folder, node, backend)
        (folder / "first.zip").write_bytes(package(ECHO))
        (folder / "second.zip").write_bytes(
            package(
                {"app.py": "import os\ndef handler(event, context): return os.environ['COLOUR']\n"}
            )
        )
        function = configured("function.tf", "monitoring.tf")
        function.apply()
        outputs = function.outputs()
        assert outputs["arn"] == "arn:aws:lambda:us-east-1:000000000000:function:terraform"
        assert outputs["invoke_arn"].endswith(":function:terraform:live/invocations")
        assert outputs["read"] == {"handler": "app.handler", "version": "1"}
        function.plans_nothing()
        client = node.client("lambda")
        assert call(client, "terraform", 7).json() == 7 and outputs["version"] == "1"
        changes = ("-var", "package=second.zip", "-var", "colour=blue", "-var", "weight=1")
        said = function.apply(*changes)
        assert "must be replaced" not in said
        function.plans_nothing(*changes)
        assert function.outputs()["version"] == "2"
        assert (
            call(client, "terraform:live", 7).json() == "blue"
            and call(client, "terraform:1", 7).json() == 7
        )
        assert messages(node.client("logs"), "/aws/lambda/terraform", filterPattern="START")
        (alarm,) = node.client("cloudwatch").describe_alarms(AlarmNames=["slow"])["MetricAlarms"]
        assert alarm["AlarmDescription"] == "blue"
        assert node.client("cloudtrail").get_trail_status(Name="changes")["IsLogging"]
        function.destroy(*changes)
        assert client.list_functions()["Functions"] == []
        refused(lambda: call(client, "terraform"), "ResourceNotFoundException", 404)
