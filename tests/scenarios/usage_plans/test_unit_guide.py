"""The examples of the guides to units and to replacing a key."""

import re

from manual import block, free_ports, quickstart, replaced, run

# The tags of the guide need a REST API that requires a key, and a plan with a key.
REST_API = """
eval "$(turnpike env)"
turnpike import --name rest --type rest --route 'GET /tomorrow' --backend http://localhost:8000 --stage live
api=$(aws apigateway get-rest-apis --query "items[?name=='rest'].id" --output text)
resource=$(aws apigateway get-resources --rest-api-id $api --query "items[?path=='/tomorrow'].id" --output text)
aws apigateway update-method --rest-api-id $api --resource-id $resource --http-method GET \\
    --patch-operations op=replace,path=/apiKeyRequired,value=true
plan=$(aws apigateway create-usage-plan --name silver --api-stages apiId=$api,stage=live \\
    --quota limit=10000,period=MONTH --query id --output text)
value=$(turnpike keys create eve --plan $plan)
"""


def test_the_examples_bill_units_and_rotate_a_key(tmp_path, backend):
    ports = free_ports()
    call = 'curl -H "x-api-key: $value" http://localhost:4566/_aws/execute-api/$api/live/tomorrow\n'
    with quickstart(tmp_path, ports):
        script = block("sell") + block("rotate_key") + 'curl -H "x-api-key: $key" $url/tomorrow\n'
        script += REST_API + block("units_tags") + call + block("units_file").replace("ann", "bob")
        said = run(replaced(script, ports | {"8000": backend.split(":")[1]}), tmp_path)
    assert re.search(r"silver .* eve .* 25 +9975 +units", said), said
    assert '{"message":"Forbidden"}' in said
    assert re.search(r"models-pro .* bob .* 25 +999975 +units", said), said
