import { answerWith } from '../../answer.ts';
import { apiDocument, type DescribedRoute } from '../../api-document.ts';
import { apiPage } from '../../api-page.ts';
import { object, type Routes, tells } from '../../route.ts';

const page = { type: 'string', contentMediaType: 'text/html' };
const pageHeaders = { 'content-type': 'text/html; charset=utf-8', 'content-security-policy': "default-src 'none'; style-src 'unsafe-inline'" };

/** The API about itself. It is the same for everybody, and made at the call: no start waits for it. */
export function addApiRoutes(routes: Routes, shown: readonly DescribedRoute[], version: string): void {
  routes
    .add('GET', '/admin/v2/openapi.json', 'anybody', tells('Returns this API as an OpenAPI 3.1 document', object('the document')), () =>
      apiDocument(shown, version),
    )
    .add('GET', '/admin/v2/docs', 'anybody', tells('Returns the API reference as an HTML page', page), () =>
      answerWith(200, pageHeaders, apiPage(shown, version)),
    );
}
