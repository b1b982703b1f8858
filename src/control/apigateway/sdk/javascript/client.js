/* A client for {name}, generated from a deployment. */

var apigClientFactory = {};

apigClientFactory.newClient = function (config) {
    'use strict';
    var utils = apiGateway.core.utils;
    config = utils.mergeInto({
        accessKey: '', secretKey: '', sessionToken: '', region: '', apiKey: undefined,
        defaultContentType: 'application/json', defaultAcceptType: 'application/json'
    }, config);
    config.region = config.region || 'us-east-1';

    var invokeUrl = (config.invokeUrl || {invoke_url}).replace(/\/+$/, '');
    var endpoint = /^https?:\/\/[^\/]+/i.exec(invokeUrl)[0];
    var pathComponent = invokeUrl.substring(endpoint.length);

    var sigV4ClientConfig = {
        accessKey: config.accessKey, secretKey: config.secretKey, sessionToken: config.sessionToken,
        serviceName: 'execute-api', region: config.region, endpoint: endpoint,
        defaultContentType: config.defaultContentType, defaultAcceptType: config.defaultAcceptType
    };
    var simpleHttpClientConfig = {
        endpoint: endpoint,
        defaultContentType: config.defaultContentType, defaultAcceptType: config.defaultAcceptType
    };
    var authType = config.accessKey && config.secretKey ? 'AWS_IAM' : 'NONE';
    var apiGatewayClient = apiGateway.core.apiGatewayClientFactory.newClient(simpleHttpClientConfig, sigV4ClientConfig);

    function call(verb, path, names, params, body, additionalParams) {
        var optional = names.body.concat(names.optional || []);
        utils.assertParametersDefined(params, names.path.concat(names.headers, names.query), optional);
        var values = {
            path: utils.parseParametersToObject(params, names.path),
            headers: utils.parseParametersToObject(params, names.headers),
            query: utils.parseParametersToObject(params, names.query)
        };
        (names.styles || []).forEach(function (entry) {
            var place = entry[0], name = entry[1];
            values[place][name] = utils.serialize(place, name, values[place][name], entry[2], entry[3]);
        });
        function send(content) {
            return apiGatewayClient.makeRequest({
                verb: verb,
                path: pathComponent + uritemplate(path).expand(values.path),
                headers: values.headers,
                queryParams: values.query,
                contentType: content.type,
                body: content.body
            }, authType, additionalParams, config.apiKey);
        }
        var sent = names.contentType ? utils.encodeBody(names.contentType, body).then(send) : send({ body: body });
        return sent.catch(function (error) {
            throw error.response ? utils.describeError(error) : error;
        });
    }

    var apigClient = {};
{functions}
    return apigClient;
};
