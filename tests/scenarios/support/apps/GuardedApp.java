import jakarta.servlet.http.HttpServlet;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import org.apache.catalina.Context;
import org.apache.catalina.startup.Tomcat;

/** Servlets that trust a gateway to guard some paths, whose responses have `X-Secret`. */
public class GuardedApp {
    public static void main(String[] arguments) throws Exception {
        Tomcat tomcat = new Tomcat();
        tomcat.setBaseDir(arguments[2]);
        tomcat.setPort(Integer.parseInt(arguments[1]));
        tomcat.getConnector().setProperty("address", arguments[0]);
        // Applications with slashes in their IDs need these settings.
        tomcat.getConnector().setEncodedSolidusHandling("decode");
        tomcat.getConnector().setAllowBackslash(true);
        Context context = tomcat.addContext("", null);
        add(context, "X-Secret", "/admin/users", "/reports/export", "/vault/item", "/getSecret");
        add(context, "X-Open", "/");
        tomcat.start();
        tomcat.getServer().await();
    }

    private static void add(Context context, String header, String... paths) {
        Tomcat.addServlet(context, header, new HttpServlet() {
            @Override
            protected void doGet(HttpServletRequest request, HttpServletResponse response) {
                response.setHeader(header, "yes");
            }
        });
        for (String path : paths) {
            context.addServletMappingDecoded(path, header);
        }
    }
}
