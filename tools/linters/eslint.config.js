// SPDX-License-Identifier: Apache-2.0
// What ESLint looks for in new files of web/. A comment in a file cannot switch a rule off.
import js from '@eslint/js';
import globals from 'globals';

export default [{
  files: ['**/*.{js,mjs,cjs,jsx,ts,mts,cts,tsx}'],
  languageOptions: { ecmaVersion: 2022, globals: globals.browser },
  linterOptions: { noInlineConfig: true },
  rules: {
    ...js.configs.recommended.rules,
    eqeqeq: ['error', 'smart'],
    'no-eval': 'error',
    'no-implied-eval': 'error',
    'no-var': 'error',
    'prefer-const': 'error',
  },
}];
