// ESLint's rules for the page. Undefined names are left to tsc.
import js from "@eslint/js";

export default [
    { ignores: ["**/vendor/", "**/*.ts"] },
    js.configs.recommended,
    {
        rules: {
            "eqeqeq": "error",
            "max-len": ["error", { code: 100 }],
            "no-undef": "off",
            "no-unused-vars": ["error", { argsIgnorePattern: "^_", caughtErrors: "none" }],
            "no-control-regex": "off",
            "no-var": "error",
            "prefer-const": "error",
            "semi": "error",
            "quotes": ["error", "double", { avoidEscape: true, allowTemplateLiterals: true }],
            // Text from users must never be inserted as HTML.
            "no-restricted-properties": ["error",
                ...["innerHTML", "outerHTML", "insertAdjacentHTML", "dangerouslySetInnerHTML"]
                    .map(property => ({ property }))],
        },
    },
    {
        files: ["client/web/page/*.js"],
        rules: {
            "no-restricted-syntax": ["error", {
                selector: "ConditionalExpression ConditionalExpression",
                message: "Do not nest conditional expressions: name the inner value, or use if",
            }],
            "one-var": ["error", "never"],
        },
    },
];
