var apiGateway = apiGateway || {};
apiGateway.core = apiGateway.core || {};

/* Helpers that validate and encode arguments. */
apiGateway.core.utils = {
    assertDefined: function (object, name) {
        if (object === undefined) {
            throw new Error(name + ' must be defined');
        }
        return object;
    },
    assertParametersDefined: function (params, keys, ignore) {
        if (keys === undefined) {
            return;
        }
        var utils = apiGateway.core.utils;
        var needed = keys.filter(function (key) { return !utils.contains(ignore, key); });
        if (needed.length > 0 && (params === undefined || params === null)) {
            params = {};
        }
        needed.forEach(function (key) {
            var own = Object.prototype.hasOwnProperty.call(params, key);
            utils.assertDefined(own ? params[key] : undefined, key);
        });
    },
    parseParametersToObject: function (params, keys) {
        var object = Object.create(null);
        keys.forEach(function (key) {
            if (params !== undefined && params !== null && Object.prototype.hasOwnProperty.call(params, key)) {
                object[key] = params[key];
            }
        });
        return object;
    },
    /* Serializes a parameter as OpenAPI specifies. Returns a header's text, or `{ encoded }` for the path or the query. */
    serialize: function (place, name, value, style, explode) {
        function present(one) { return one !== undefined && one !== null; }
        function hasFields(one) { return Object.prototype.toString.call(one) === '[object Object]'; }
        function text(one) {
            var plain = hasFields(one) || Array.isArray(one) ? JSON.stringify(one) : String(one);
            return place === 'headers' ? plain : apiGateway.core.encode(plain);
        }
        if (style === 'json') {
            return typeof value === 'string' || !present(value) ? value : JSON.stringify(value);
        }
        var delimiter = { spaceDelimited: '%20', pipeDelimited: '%7C' }[style] || ',';
        var key = text(name);
        var deep = style === 'deepObject' && hasFields(value);
        var items = !hasFields(value) ? [].concat(value).filter(present).map(text)
            : Object.keys(value).filter(function (field) { return present(value[field]); }).map(function (field) {
                return (deep ? key + '%5B' + text(field) + '%5D=' : text(field) + (explode ? '=' : delimiter)) +
                    text(value[field]);
            });
        if (items.length === 0) {
            return undefined;
        }
        if (!deep && (!explode || style === 'simple')) {
            items = [items.join(delimiter)];
        }
        if (style !== 'simple' && style !== 'label' && !deep && !(explode && hasFields(value))) {
            items = items.map(function (item) { return key + '=' + item; });
        }
        var prefix = { label: '.', matrix: ';' }[style] || '';
        var serialized = prefix + items.join(prefix || '&');
        return place === 'headers' ? serialized : { encoded: serialized };
    },
    /* Encodes an object as a form or as multipart data. Other formats than JSON need a string or bytes. */
    encodeBody: function (type, body) {
        function is(kind, one) { return Object.prototype.toString.call(one) === '[object ' + kind + ']'; }
        if (/json/.test(type) || !(is('Object', body) || Array.isArray(body))) {
            return Promise.resolve({ type: type, body: body });
        }
        if (is('Object', body) && /^application\/x-www-form-urlencoded/.test(type)) {
            var pairs = Object.keys(body).map(function (name) {
                return (apiGateway.core.utils.serialize('query', name, body[name], 'form', true) || {}).encoded;
            });
            return Promise.resolve({ type: type, body: pairs.filter(Boolean).join('&') });
        }
        if (Array.isArray(body) || !/^multipart\/form-data/.test(type)) {
            return Promise.reject(new TypeError('A body of type ' + type + ' must be a string or bytes'));
        }
        var form = new FormData();
        Object.keys(body).forEach(function (name) {
            [].concat(body[name]).forEach(function (one) {
                if (is('ArrayBuffer', one) || ArrayBuffer.isView(one)) {
                    form.append(name, new Blob([one]), name);
                } else if (one !== undefined && one !== null) {
                    form.append(name, is('Object', one) ? JSON.stringify(one) : one);
                }
            });
        });
        var whole = new Response(form);
        var withBoundary = whole.headers.get('content-type');
        return whole.arrayBuffer().then(function (bytes) { return { type: withBoundary, body: new Uint8Array(bytes) }; });
    },
    /* Adds the details of a response to its error. The error's `message` stays as axios words it. */
    describeError: function (error) {
        function messageOf(data) {
            if (typeof data === 'string') {
                return /^\s*(<|$)/.test(data) ? undefined : data.trim();
            }
            return ['message', 'Message', 'detail', 'errorMessage', 'error_description', 'error', 'title']
                .map(function (name) { return data && data[name] ? messageOf(data[name]) : undefined; })
                .filter(Boolean)[0];
        }
        var headers = error.response.headers;
        var retryAfter = headers['retry-after'] || '';
        var seconds = /^\d+$/.test(retryAfter) ? Number(retryAfter)
            : /GMT$/.test(retryAfter) ? Math.ceil((Date.parse(retryAfter) - Date.now()) / 1000) : NaN;
        error.status = error.response.status;
        error.apiMessage = messageOf(error.response.data);
        error.requestId = headers['apigw-requestid'] || headers['x-amzn-requestid'] || headers['x-request-id'];
        error.retryAfter = isNaN(seconds) ? undefined : Math.max(0, seconds);
        return error;
    },
    contains: function (list, value) {
        return list !== undefined && list.indexOf(value) >= 0;
    },
    copy: function (object) {
        return apiGateway.core.utils.mergeInto({}, object);
    },
    mergeInto: function (base, additional) {
        var merged = {};
        [base, additional].forEach(function (object) {
            Object.keys(object || {}).forEach(function (key) { merged[key] = object[key]; });
        });
        return merged;
    }
};
