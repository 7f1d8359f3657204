// Defines all reasons for skipping a test. Pass a reason as the test's skip option.

/** Whether to repeat tests with more themes and sizes. `make test-long` enables this. */
export const long = process.env.PHAROS_TESTS === 'long';

/** Returns the skip reason for a test that another make target runs. */
export const target = (name) => `left out: make ${name} runs it`;

/** Returns the skip reason for a test whose prerequisite is missing. With PHAROS_TEST_STRICT or REQUIRE_BROWSER, it throws instead. */
export function lacking(what) {
  if (process.env.PHAROS_TEST_STRICT || process.env.REQUIRE_BROWSER) throw new Error(`This test is required, and it needs ${what}`);
  return `left out: it needs ${what}`;
}
