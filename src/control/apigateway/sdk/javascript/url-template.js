/* The part of URI templates (RFC 6570) that paths need: `{name}`, and `{+name}`, which also allows slashes. */
var uritemplate = function (template) {
    'use strict';
    function encoded(value) {
        return encodeURIComponent(value).replace(/[!'()*]/g, function (character) {
            return '%' + character.charCodeAt(0).toString(16).toUpperCase();
        });
    }
    return {
        expand: function (values) {
            return template.replace(/\{(\+?)([^{}]+)\}/g, function (found, greedy, name) {
                var value = Object.prototype.hasOwnProperty.call(values, name) ? values[name] : undefined;
                if (value === undefined || value === null) {
                    return '';
                }
                if (typeof value.encoded === 'string') {
                    return greedy ? value.encoded.replace(/%2F/g, '/') : value.encoded;
                }
                return greedy ? String(value).split('/').map(encoded).join('/') : encoded(value);
            });
        }
    };
};
