import type { Reporter, TestCase, TestError, TestResult } from '@playwright/test/reporter';
import { stripVTControlCharacters } from 'node:util';

function flat(error: TestError): string {
  return stripVTControlCharacters(`${error.message ?? ''} at ${error.location?.file}:${error.location?.line}`).replace(/\s+/g, ' ').slice(0, 900);
}

/** Prints the lines that interop/internal/tally counts. */
export default class Lines implements Reporter {
  onTestEnd(test: TestCase, result: TestResult): void {
    const name = `${process.env.KAFKA_BROKERS ? 'kafka' : 'klamm'}/${test.title.replaceAll(' ', '-')}`;
    if (result.status === 'passed') console.log(`ok ${name}`);
    else if (result.status === 'skipped') console.log(`skip ${name}`);
    else console.log(`FAIL ${name}: ${result.errors.map(flat).join('; ')}`);
  }

  onError(error: TestError): void {
    console.log(`FAIL playwright: ${flat(error)}`);
  }
}
