// Checks that find bugs, and none about style.
import js from "@eslint/js";
import { defineConfig } from "eslint/config";
import globals from "globals";
import typescript from "typescript-eslint";

export default defineConfig(
  {
    files: ["**/*.{js,jsx,cjs,mjs,ts,tsx,cts,mts}"],
    extends: [js.configs.recommended],
    languageOptions: {
      // Browser tests run in Node.js and send functions to the page, so one file can need both.
      globals: { ...globals.node, ...globals.browser },
      parserOptions: { ecmaFeatures: { jsx: true } },
    },
    rules: {
      "array-callback-return": "error",
      eqeqeq: ["error", "smart"],
      "no-self-compare": "error",
      "no-template-curly-in-string": "error",
      "no-unmodified-loop-condition": "error",
      "no-unreachable-loop": "error",
    },
  },
  { files: ["**/*.{ts,tsx,cts,mts}"], extends: [typescript.configs.recommended] },
);
